"""Convert the scheduler's decision to a `Transition` with numbered actions."""

from collections.abc import Iterator
from itertools import count
from math import inf

from clusterd.model.cluster import ClusterState
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.reason import Reason
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.policy.decide import Decision
from clusterd.policy.live.action_order import ActionOrder, order_actions
from clusterd.policy.live.action_reasons import ActionReasons
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.failure_expiry import expired_fail_counts, next_recheck
from clusterd.policy.live.notifications import due_notifications, post_notifications
from clusterd.policy.live.operation_builder import build_operation
from clusterd.policy.live.placements import place_instances
from clusterd.policy.live.rejoins import due_rejoins, next_rejoin
from clusterd.policy.live.retries import due_probes, due_retries
from clusterd.policy.live.scoping import within_scope
from clusterd.policy.live.stop_retries import due_stops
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
    return build_transition(DecisionContext(state=state, decision=decision))


def build_transition(context: DecisionContext) -> Transition:
    """Return the transition for the decision in `context`."""
    action_order, causes = order_actions(context), ActionReasons(context)
    scope = context.state.scope
    is_batch = scope is not None and scope.is_batch
    transition = Transition(
        index=context.state.index,
        actions=tuple(_actions(context, action_order, causes)),
        placements=() if is_batch else place_instances(context, action_order, causes),
        summary=summarize(context, action_order, causes),
        recheck_wall=_recheck(context),
        retries=due_retries(context),
        probes=(*due_probes(context), *due_stops(context), *due_rejoins(context)),
        rollouts=context.state.status.rollouts,
        notifications=tuple(post_notifications(context)),
    )
    if scope is None:
        return transition
    return within_scope(transition, context, action_order, scope)


def _recheck(context: DecisionContext) -> float | None:
    """Return when to plan again; date rules are checked every `recheck-interval`."""
    times = filter(None, (next_recheck(context), next_rejoin(context)))
    known, state = min(times, default=None), context.state
    interval = state.configuration.properties.recheck_interval
    if not interval or not context.world.time_dependent:
        return known
    return min(state.now_wall + interval, known or inf)


def _actions(
    context: DecisionContext, action_order: ActionOrder, causes: ActionReasons
) -> Iterator[Action]:
    """Yield the numbered actions: fail count expiry, then fencing, then operations."""
    counter = count(1)
    for expired in expired_fail_counts(context):
        yield Action(
            number=next(counter),
            kind=ActionKind.FORGET,
            node=expired.node,
            instance=InstanceName(expired.name),
            reasons=(expired.reason,),
        )
    fencings: dict[Node | None, int] = {}
    for node in context.world.nodes:
        if context.state.has_quorum and context.needs_fencing(node):
            fencings[node] = next(counter)
            yield Action(
                number=fencings[node],
                kind=ActionKind.FENCE,
                node=NodeName(node.name),
                reasons=(fencing_reason(context, node),),
            )
    for owed in due_notifications(context):
        text = f"an earlier transition still owes it a {owed.notification} notification"
        yield Action(
            number=next(counter),
            kind=ActionKind.NOTIFY,
            node=owed.node,
            instance=owed.instance,
            operation=owed,
            reasons=(Reason(text=text, rule="OUT-21"),),
            is_owed=True,
        )
    numbers: dict[Decided, int] = {}
    for action in action_order.actions:
        if action.task == "stonith":
            numbers[action] = fencings[action.node]
            continue
        numbers[action] = next(counter)
        operation = build_operation(context, action)
        if operation is None:
            raise ValueError(
                "internal error: no agent operation corresponds to scheduler action"
                f" {action!r}"
            )
        yield Action(
            number=numbers[action],
            kind=_kind(action),
            node=operation.node,
            instance=operation.instance,
            operation=operation,
            after=tuple(sorted(numbers[each] for each in action_order.after[action])),
            reasons=tuple(causes.of_action(action)),
        )


def _kind(action: Decided) -> ActionKind:
    """Return the kind of an action. Raises ValueError if it is unsupported."""
    if action.interval and action.task != "cancel":
        return ActionKind.MONITOR
    if action.task == "monitor":
        return ActionKind.PROBE
    kind = _KINDS.get(action.task)
    if kind is None:
        raise ValueError(
            f"action `{action.task}` can be simulated, but not executed: {action!r}"
        )
    return kind
