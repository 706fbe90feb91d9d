"""Supply the resource names and reasons used to explain scheduler decisions.

Defines the `Describer` interface and its implementation for a CIB.

A CIB has only ids. A live cluster also knows stable instance names, the authors of
holds and the agents' exit reasons; see `live_describer`.
"""

from typing import Protocol

from clusterd.model.reason import Reason, ScorePart
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


class Describer(Protocol):
    """Supplies the parts of an explanation that differ between a CIB and a cluster."""

    def name(self, resource: Resource) -> str:
        """Return the display name of a resource."""

    def part(self, node: Node, part: ScorePart) -> ScorePart:
        """Return a score component, reworded for display."""

    def unavailable(self, node: Node) -> Reason | None:
        """Return why a node cannot run any resource, or None (PLC-10)."""

    def stop_hold(self, leaf: Resource) -> Reason | None:
        """Return the hold that keeps a resource stopped, or None."""

    def request(self, leaf: Resource, node: Node, chosen: Node) -> Reason | None:
        """Return the operator's request that prefers `chosen` to `node`, or None."""

    def why_unmanaged(self, leaf: Resource) -> Reason:
        """Return why a resource is unmanaged."""

    def awaited_fencing(self, leaf: Resource, node: Node) -> Node | None:
        """Return the lost node whose fencing it has to wait for (ACT-87)."""

    def failover_condition(self, leaf: Resource, lost: Node) -> str:
        """Return what must happen before it may start elsewhere; empty if unknown."""

    def placement_reasons(self, leaf: Resource) -> tuple[Reason, ...]:
        """Return the reasons for its placement; empty if none are known."""

    def reasons(self, action: Action) -> tuple[Reason, ...]:
        """Return why an action is scheduled, the main reason first."""

    def has_fencing(self) -> bool:
        """Tell whether a lost node is fenced, instead of its lease being awaited."""

    def is_carried_out(self, action: Action) -> bool:
        """Tell whether an action of the graph would be dispatched now."""

    def blocked_actions(self) -> tuple[str, ...]:
        """Describe the required actions that cannot run now."""


class CibDescriber:
    """Describes a decision using only the CIB."""

    def name(self, resource: Resource) -> str:
        """Return its id."""
        return resource.id

    def part(self, _: Node, part: ScorePart) -> ScorePart:
        """Return the part as it is."""
        return part

    def unavailable(self, node: Node) -> Reason | None:
        """Return the node's state if it is unavailable (PLC-10)."""
        text = _state_of(node)
        return Reason(text=text, rule="PLC-10") if text else None

    def stop_hold(self, leaf: Resource) -> Reason | None:
        """Return None: a CIB has no holds."""
        del leaf
        return None

    def request(self, leaf: Resource, node: Node, chosen: Node) -> Reason | None:
        """Return None: a CIB has no moves or pins."""
        del leaf, node, chosen
        return None

    def why_unmanaged(self, leaf: Resource) -> Reason:
        """Return why the resource is unmanaged, according to its flags (PLC-161)."""
        in_maintenance = next((each for each in leaf.active if each.maintenance), None)
        if leaf.blocked:
            text = "blocked after a failure"
        elif in_maintenance is not None:
            text = f"{in_maintenance.name} is in maintenance"
        elif leaf.in_maintenance:
            text = "in maintenance"
        else:
            text = "unmanaged"
        return Reason(text=text, rule="PLC-161")

    def awaited_fencing(self, leaf: Resource, _: Node) -> Node | None:
        """Return the unclean node it was active on, if it needs fencing (ACT-87)."""
        if not leaf.needs_fencing:
            return None
        return next((each for each in leaf.active if each.unclean), None)

    def failover_condition(self, _leaf: Resource, _lost: Node) -> str:
        """Return nothing: with a CIB, that is always fencing."""
        return ""

    def placement_reasons(self, _: Resource) -> tuple[Reason, ...]:
        """Return nothing: a CIB has no further information."""
        return ()

    def reasons(self, action: Action) -> tuple[Reason, ...]:
        """Return the scheduler's reasons, or else one implied by the action."""
        noted = tuple(
            Reason(text=text, rule=rule, source=source)
            for text, rule, source in action.reasons
        )
        if noted:
            return noted
        if action.resource is None:
            return (Reason(text="it was requested", rule="ACT-92"),)
        return (obstacle(action) or _implied(action, action.resource),)

    def has_fencing(self) -> bool:
        """Return True: Pacemaker has no leases."""
        return True

    def is_carried_out(self, _: Action) -> bool:
        """Return True: every action of the graph is assumed to run."""
        return True

    def blocked_actions(self) -> tuple[str, ...]:
        """Return nothing: simulating the graph reveals the blocked actions."""
        return ()


def _state_of(node: Node) -> str:
    flags = (
        (node.unclean and not node.online, "lost, and not fenced yet"),
        (node.unclean, f"to be fenced: {node.fenced_reason or 'unclean'}"),
        (node.pending, "joining"),
        (not node.online, "offline"),
        (node.shutdown, "shutting down"),
        (node.standby_onfail, "in standby after a failure"),
        (node.standby, "in standby"),
        (node.maintenance, "in maintenance"),
    )
    return next((text for is_set, text in flags if is_set), "")


_BY_TASK = {
    "promote": ("it is chosen for the promoted role", "PLC-125"),
    "migrate_to": ("it moves to another node by live migration", "ACT-60"),
    "migrate_from": ("it moves to another node by live migration", "ACT-60"),
    "delete": ("its operation history is no longer needed", "ACT-110"),
    "lrm_delete": ("its operation history is no longer needed", "ACT-110"),
    "notify": ("the clone has notifications enabled", "ACT-100"),
    "notified": ("the clone has notifications enabled", "ACT-100"),
}


def _implied(action: Action, resource: Resource) -> Reason:
    """Return the reason for an action for which the scheduler recorded none."""
    match action.task:
        case "start" | "promote" if not resource.active:
            return Reason(text="it is stopped but should be running", rule="ACT-24")
        case "stop" | "demote" | "start":
            return _leaving(action.task, resource)
        case "monitor" if action.interval:
            return Reason(
                text="a recurring monitor is configured for the resource's role",
                rule="ACT-55",
            )
        case "monitor":
            return Reason(text="its state on this node is unknown", rule="ACT-42")
        case _:
            text, rule = _BY_TASK.get(
                action.task, ("required by other actions", "ACT-10")
            )
            return Reason(text=text, rule=rule)


def obstacle(action: Action) -> Reason | None:
    """For a stop, return why the resource cannot start again, if that is the cause."""
    resource = action.resource
    if action.task != "stop" or resource is None:
        return None
    for start in reversed(resource.actions):
        if start.task == "start" and not start.runnable and start.reasons:
            text, rule, source = start.reasons[0]
            return Reason(text=text, rule=rule, source=source)
    return None


def _leaving(task: str, resource: Resource) -> Reason:
    """Return why a resource stops, moves, restarts or is demoted."""
    new, current = resource.assigned_node, current_of(resource)
    if new is None:
        return Reason(text="no node can run it", rule="PLC-32")
    if task == "demote" and new is current:
        return Reason(text="its role changes", rule="ACT-22")
    if new is not current and current is not None:
        return Reason(text=f"it moves from {current.name} to {new.name}", rule="PLC-33")
    return Reason(text="it restarts", rule="ACT-22")
