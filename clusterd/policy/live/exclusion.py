"""Hold back the starts and promotions that the log's at-most-once check would reject.

The scheduler is less cautious than that check (`state.operations`): it takes an
instance whose demotion failed for unpromoted, and an ignored failed stop for a stop.
"""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

from clusterd.model.activity import may_be_active, may_be_promoted
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.reason import Reason
from clusterd.model.status import NodeHistory
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.world.action import Action

_SETTLING = frozenset({"stop", "demote", "migrate_to"})


@dataclass(slots=True, eq=False)
class Exclusions:
    """Finds the instances that a transition leaves possibly active or promoted."""

    context: DecisionContext
    actions: Collection[Action]
    _settled: set[tuple[ResourceName, str]] = field(init=False)
    """The primitives and nodes whose state the transition changes or finds out."""

    def __post_init__(self) -> None:
        self._settled = {
            (base_name(each.resource), each.node.name)
            for each in self.actions
            if each.resource is not None and each.node is not None
            if each.task in _SETTLING or each.is_probe
            if not each.pseudo or self.context.needs_fencing(each.node)
        }

    def reason(self, action: Action) -> Reason | None:
        """Return why the log would reject `action`, or None."""
        if action.task not in ("start", "promote") or action.pseudo:
            return None
        if action.resource is None or action.node is None:
            return None
        name, node = base_name(action.resource), action.node.name
        policy = self.context.loss_policies.get(name)
        if policy is None or policy.proof is None:
            return None
        clone = self.context.clones.get(name)
        if action.task == "promote" and clone is not None:
            names = [each.name for each in clone.copies] or [name]
            others = [
                each
                for other in names
                for each in self._left(other, may_be_promoted)
                if (other, each) != (name, node)
            ]
            limit = 1 if clone.promoted_maximum is None else clone.promoted_maximum
            state = "promoted"
        elif clone is None or clone.copies or clone.maximum == 1:
            others = [each for each in self._left(name, may_be_active) if each != node]
            limit, state = 1, "active"
        else:
            return None
        if not others or len(others) < limit:
            return None
        return Reason(text=f"{name} may still be {state} on {', '.join(others)}")

    def _left(
        self, name: ResourceName, holds: Callable[[NodeHistory], bool]
    ) -> Iterator[NodeName]:
        """Yield the online nodes on which `holds` is true and nothing changes that."""
        status = self.context.state.status
        for node in status.nodes_with(name):
            history, member = status.of(node, name), self.context.members.get(node)
            if history is None or history.pending or not holds(history):
                continue
            is_online = member is not None and member.state is MemberState.ONLINE
            if is_online and (name, node) not in self._settled:
                yield node
