"""The changes that the dashboard offers, and who is offered which."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Json
from clusterd.model.user import Role
from clusterd.safety.pair_mode import TABLE, Way
from clusterd.state.documents import StatusDocument

_CONFIRMING_MODES = {
    mode.value for mode, rule in TABLE.items() if Way.CONFIRMATION in rule.ways
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """A change. Its texts name its fields; `{subject}` is the first given one."""

    method: str
    title: str
    button: str
    command: str
    done: str
    """The notice on the next page."""
    effect: str = ""
    """Shown instead of the method's summary, if that is in the past tense."""
    required: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    fixed: Mapping[str, Json] = field(default_factory=dict)
    """Further arguments of the method."""
    danger: str = ""
    """If not empty, a warning; the operator must then type the subject's name."""
    can_interrupt: bool = False
    """Whether the plan also shows the interruptions, as `clusterctl` does."""
    needs_managed_resource: bool = False
    """Whether it has no effect yet on a resource that is unmanaged."""
    is_for_two_node_takeover: bool = False
    """Whether it is offered without quorum in a cluster of two voters."""

    @property
    def role(self) -> Role:
        """The lowest role that may confirm it."""
        return METHODS[self.method].role

    @property
    def takes_message(self) -> bool:
        """Whether the method records a reason."""
        return "message" in METHODS[self.method].arguments


ACTIONS = {
    "start": Action(
        method="target-role",
        title="Start {resource}",
        button="Start",
        command="resource start {resource}",
        done="The start was accepted.",
        required=("resource",),
        fixed={"stopped": False},
        needs_managed_resource=True,
        can_interrupt=True,
    ),
    "stop": Action(
        method="target-role",
        title="Stop {resource}",
        button="Stop",
        command="resource stop {resource}",
        done="The stop was accepted.",
        required=("resource",),
        fixed={"stopped": True},
        needs_managed_resource=True,
        can_interrupt=True,
    ),
    "restart": Action(
        method="restart",
        title="Restart {resource}",
        button="Restart",
        command="resource restart {resource}",
        done="The restart was accepted.",
        needs_managed_resource=True,
        required=("resource",),
        optional=("node",),
        can_interrupt=True,
    ),
    "move": Action(
        method="move",
        title="Move {resource}",
        button="Move",
        command="move {resource} {node}",
        done="The move was accepted.",
        required=("resource",),
        optional=("node",),
        can_interrupt=True,
    ),
    "standby": Action(
        method="standby",
        title="Put {node} in standby",
        button="Put in standby",
        command="standby {node}",
        done="Standby was accepted.",
        required=("node",),
        optional=("override",),
        can_interrupt=True,
    ),
    "online": Action(
        method="online",
        title="Bring {node} online",
        button="Bring online",
        command="online {node}",
        done="Standby and maintenance have ended.",
        required=("node",),
    ),
    "maintenance": Action(
        method="maintenance",
        title="Put {subject} in maintenance",
        button="Start maintenance",
        command="maintenance on",
        done="Maintenance has begun.",
        effect="Until maintenance ends, its resources are not monitored, started or"
        " stopped.",
        optional=("resource", "node"),
        fixed={"on": True},
    ),
    "end-maintenance": Action(
        method="maintenance",
        title="End the maintenance of {subject}",
        button="End maintenance",
        command="maintenance off",
        done="Maintenance has ended.",
        effect="Monitoring resumes. A resource that has failed meanwhile will be"
        " recovered, which this plan cannot show.",
        optional=("resource", "node"),
        fixed={"on": False},
        can_interrupt=True,
    ),
    "cleanup": Action(
        method="cleanup",
        title="Clear the failures of {resource}",
        button="Clean up",
        command="cleanup {resource}",
        done="The failures were cleared.",
        effect="The fail counts will be reset, and {resource} will be probed again.",
        required=("resource",),
        optional=("node",),
    ),
    "fence": Action(
        method="fence",
        title="Fence {node}",
        button="Fence",
        command="node fence {node}",
        done="Fencing was requested.",
        effect="Once {node} is fenced, its resources may start on other nodes.",
        required=("node",),
        danger="{node} will be powered off or reset at once, without a clean stop.",
        can_interrupt=True,
    ),
    "confirm-off": Action(
        method="confirm-off",
        title="Confirm that {node} is powered off",
        button="Confirm off",
        command="node confirm-off {node}",
        done="The node is treated as fenced.",
        effect="{node} will be treated as fenced; its resources may start elsewhere.",
        required=("node",),
        danger="If {node} is still running, its resources may run twice and data may be"
        " lost. Check its power first.",
        is_for_two_node_takeover=True,
    ),
    "drain": Action(
        method="lb-drain",
        title="Drain {server} of {balancer}",
        button="Drain",
        command="lb drain {balancer} {server}",
        done="The member gets no new traffic.",
        required=("balancer", "server"),
    ),
    "undrain": Action(
        method="lb-enable",
        title="End the drain of {server} of {balancer}",
        button="End drain",
        command="lb enable {balancer} {server}",
        done="The drain has ended.",
        required=("balancer", "server"),
    ),
}


def allowed_actions(role: Role, status: StatusDocument) -> dict[str, Action]:
    """Return the actions that a role can confirm with the current quorum."""
    quorum = status["quorum"]
    return {
        name: each
        for name, each in ACTIONS.items()
        if role.includes(each.role)
        and (
            quorum["has"]
            or (
                each.is_for_two_node_takeover
                and quorum.get("pair_mode") in _CONFIRMING_MODES
            )
        )
    }
