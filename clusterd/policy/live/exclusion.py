"""Hold back the starts and promotions that the at-most-once rule would reject.

The scheduler is less cautious than that rule (`model.at_most_once`): it takes an
instance whose demotion failed for unpromoted, and an ignored failed stop for a stop.
Nor does it order a promotion after a probe on another node.
"""

from collections.abc import Collection
from dataclasses import dataclass, field

from clusterd.model.at_most_once import Conflict, Holder
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.reason import Reason
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.world.action import Action

_SETTLING = frozenset({"stop", "demote", "migrate_to"})
_PRE_PROMOTE = ("pre", "promote")


@dataclass(slots=True, eq=False)
class Exclusions:
    """Finds the instances that a transition leaves possibly active or promoted."""

    context: DecisionContext
    actions: Collection[Action]
    _settling: dict[tuple[ResourceName, str], Action] = field(init=False)
    """An action that changes or finds out the state of a primitive on a node."""

    def __post_init__(self) -> None:
        self._settling = {
            (base_name(each.resource), each.node.name): each
            for each in self.actions
            if each.resource is not None and each.node is not None
            if each.task in _SETTLING or each.is_probe
            if not each.pseudo or self.context.needs_fencing(each.node)
        }

    def probe_orderings(self) -> list[tuple[Action, Action]]:
        """Return each promotion, or its notification, with the probes that it needs."""
        if not any(each.is_probe for each in self._settling.values()):
            return []
        return [
            (action, probe)
            for action in self.actions
            if self._announced(action).task == "promote"
            if (conflict := self._conflict(action)) is not None
            for each in conflict.holders
            if (probe := self._settling.get((each.name, each.member.name))) is not None
            if probe.is_probe
        ]

    def reason(self, action: Action) -> Reason | None:
        """Return why the log would reject `action` whatever is pending, or None."""
        conflict = self._unresolved(action)
        lasting = conflict and conflict.without(lambda each: each.is_pending)
        return None if lasting is None else Reason(text=lasting.text)

    def awaited(self, action: Action) -> list[tuple[ResourceName, str]]:
        """Return where operations are pending until which the log rejects `action`."""
        conflict = self._unresolved(action)
        holders = () if conflict is None else conflict.holders
        return [(each.name, each.member.name) for each in holders if each.is_pending]

    def _unresolved(self, action: Action) -> Conflict | None:
        """Return the conflict of `action` that this transition does not resolve."""
        conflict = self._conflict(action)
        return conflict and conflict.without(self._is_resolved)

    def _conflict(self, action: Action) -> Conflict | None:
        action = self._announced(action)
        if action.pseudo or action.resource is None or action.node is None:
            return None
        name, node = base_name(action.resource), NodeName(action.node.name)
        return self.context.at_most_once.conflict(action.task, name, node)

    def _is_resolved(self, holder: Holder) -> bool:
        member = holder.member
        if member.state is MemberState.LOST:  # The action waits for its fencing.
            return self.context.at_most_once.may_hold(holder.name, member)
        return not holder.is_pending and (holder.name, member.name) in self._settling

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
