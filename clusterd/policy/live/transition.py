"""Convert the scheduler's decision to a `Transition` with numbered actions."""

from collections.abc import Iterator

from clusterd.model.cluster import ClusterState
from clusterd.model.names import NodeName
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.policy.decide import Decision
from clusterd.policy.live.action_order import ActionOrder, order_actions
from clusterd.policy.live.action_reasons import ActionReasons
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.failure_expiry import expired_fail_counts, next_recheck
from clusterd.policy.live.operation_builder import build_operation
from clusterd.policy.live.placements import place_instances
from clusterd.policy.live.summary import fencing_reason, summarize
from clusterd.policy.world.action import Action as Decided
from clusterd.policy.world.node import Node

_KINDS = {
    "start": ActionKind.START,
    "stop": ActionKind.STOP,
    "promote": ActionKind.PROMOTE,
    "demote": ActionKind.DEMOTE,
    "notify": ActionKind.NOTIFY,
    "migrate_to": ActionKind.MIGRATE_TO,
    "migrate_from": ActionKind.MIGRATE_FROM,
    "reload-agent": ActionKind.RELOAD,
    "cancel": ActionKind.CANCEL,
}


def to_transition(state: ClusterState, decision: Decision) -> Transition:
    """Return the transition for the scheduler's decision about `state`."""
    context = DecisionContext(state=state, decision=decision)
    action_order, causes = order_actions(context), ActionReasons(context)
    return Transition(
        index=state.index,
        actions=_Numbering(context, action_order, causes).actions(),
        placements=place_instances(context, action_order, causes),
        summary=summarize(context, action_order, causes),
        recheck_wall=next_recheck(context),
    )


class _Numbering:
    """Numbers the actions: fail count expiry, then fencing, then operations."""

    def __init__(
        self, context: DecisionContext, action_order: ActionOrder, causes: ActionReasons
    ) -> None:
        self.context = context
        self.action_order = action_order
        self.causes = causes
        self.expired = expired_fail_counts(context)
        self.fenced = [each for each in context.world.nodes if self._is_fenced(each)]
        self.agent_actions = [
            each for each in action_order.actions if each.task != "stonith"
        ]

    def _is_fenced(self, node: Node) -> bool:
        """Tell whether a node is to be fenced; a lost one until it is OFFLINE."""
        is_due = self.context.is_lost(node) or self.context.is_fenced_while_online(node)
        return is_due and self.context.state.has_quorum

    def actions(self) -> tuple[Action, ...]:
        """Return the actions of the transition, sorted by number."""
        return (
            *self._expiry_actions(),
            *self._fence_actions(),
            *self._operation_actions(),
        )

    def _expiry_actions(self) -> Iterator[Action]:
        for number, each in enumerate(self.expired, start=1):
            yield Action(
                number=number,
                kind=ActionKind.FORGET,
                node=each.node,
                instance=each.instance,
                reasons=(each.reason,),
            )

    def _fence_actions(self) -> Iterator[Action]:
        for number, node in enumerate(self.fenced, start=1 + len(self.expired)):
            yield Action(
                number=number,
                kind=ActionKind.FENCE,
                node=NodeName(node.name),
                reasons=(fencing_reason(self.context, node),),
            )

    def _operation_actions(self) -> Iterator[Action]:
        first = 1 + len(self.expired)
        fences = {node: first + place for place, node in enumerate(self.fenced)}
        first += len(self.fenced)
        numbers = {each: first + place for place, each in enumerate(self.agent_actions)}

        def number_of(action: Decided) -> int:
            if action.task == "stonith" and action.node is not None:
                return fences[action.node]
            return numbers[action]

        for action in self.agent_actions:
            firsts = self.action_order.after[action]
            after = tuple(sorted(number_of(each) for each in firsts))
            yield self._operation_action(action, numbers[action], after)

    def _operation_action(
        self, action: Decided, number: int, after: tuple[int, ...]
    ) -> Action:
        operation = build_operation(self.context, action)
        if operation is None:
            raise ValueError(f"no operation can be built for {action!r}")
        return Action(
            number=number,
            kind=_kind(action),
            node=operation.node,
            instance=operation.instance,
            operation=operation,
            after=after,
            reasons=tuple(self.causes.of_action(action)),
        )


def _kind(action: Decided) -> ActionKind:
    """Return the kind of an action. Raises ValueError if it is unsupported."""
    if action.interval and action.task != "cancel":
        return ActionKind.MONITOR
    if action.task == "monitor":
        return ActionKind.PROBE
    kind = _KINDS.get(action.task)
    if kind is None:
        raise ValueError(f"the live cluster cannot {action.task}: {action!r}")
    return kind
