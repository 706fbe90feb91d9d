"""Hold back the starts and promotions that the log's at-most-once check would reject.

The scheduler is less cautious than that check (`state.operations`): it takes an
instance whose demotion failed for unpromoted, and an ignored failed stop for a stop.
Nor does it order a promotion after a probe that is already running on another node.
"""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

from clusterd.model.activity import may_be_active, prevents_promotion
from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName, history_name
from clusterd.model.reason import Reason
from clusterd.model.status import NodeHistory
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.world.action import Action

_SETTLING = frozenset({"stop", "demote", "migrate_to"})
_PRE_PROMOTE = ("pre", "promote")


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
        """Return why the log would reject `action` whatever is pending, or None."""
        action = self._announced(action)
        others, limit = self._conflicts(action)
        nodes = [each.node for each in others if not each.pending]
        if action.resource is None or not nodes or len(nodes) < limit:
            return None
        name = base_name(action.resource)
        state = "promoted" if action.task == "promote" else "active"
        return Reason(text=f"{name} may still be {state} on {', '.join(nodes)}")

    def awaited(self, action: Action) -> list[tuple[ResourceName, str]]:
        """Return where operations are pending until which the log rejects `action`."""
        others, limit = self._conflicts(self._announced(action))
        if len(others) < limit:
            return []
        return [(history_name(e.instance), e.node) for e in others if e.pending]

    def _announced(self, action: Action) -> Action:
        """Return the promotion that a notification announces, or else `action`.

        A notification that ran without its promotion would be repeated by every plan.
        """
        meta, resource = action.meta, action.resource
        if action.task != "notify" or resource is None:
            return action
        if (meta.get("notify_type"), meta.get("notify_operation")) != _PRE_PROMOTE:
            return action
        promotions = (
            each
            for leaf in resource.top_below_bundle.leaves()
            for each in leaf.actions
            if each.task == "promote" and each in self.actions
        )
        return next(promotions, action)

    def _conflicts(self, action: Action) -> tuple[list[NodeHistory], int]:
        """Return the instances that count against `action`, and their limit."""
        is_checked = action.task in ("start", "promote") and not action.pseudo
        if not is_checked or action.resource is None or action.node is None:
            return [], 1
        name, node = base_name(action.resource), action.node.name
        policy = self.context.loss_policies.get(name)
        if policy is None or policy.proof is None:
            return [], 1
        clone = self.context.clones.get(name)
        if action.task == "promote" and clone is not None:
            names = [each.name for each in clone.copies] or [name]
            last = self.context.state.status.promotion_of(clone.name)
            others = [
                each
                for other in names
                for each in self._left(other, lambda e: prevents_promotion(e, last))
                if (other, each.node) != (name, node)
            ]
            limit = clone.promoted_maximum
            return others, 1 if limit is None else limit
        if clone is None or clone.copies or clone.maximum == 1:
            return [e for e in self._left(name, may_be_active) if e.node != node], 1
        return [], 1

    def _left(
        self, name: ResourceName, holds: Callable[[NodeHistory], bool]
    ) -> Iterator[NodeHistory]:
        """Yield the histories on online nodes for which `holds` is true.

        Those that the transition can change at once are left out.
        """
        status = self.context.state.status
        for node in status.nodes_with(name):
            history, member = status.of(node, name), self.context.members.get(node)
            if history is None or not holds(history):
                continue
            is_online = member is not None and member.state is MemberState.ONLINE
            if is_online and (history.pending or (name, node) not in self._settled):
                yield history
