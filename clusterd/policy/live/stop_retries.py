"""Repeat the failed stops that block a resource, when their pause is over.

The resource stays blocked in the real plan until a stop has succeeded. See
docs/explanation/failure-recovery.md.
"""

from dataclasses import replace

from clusterd.model.backoff import (
    has_failed_stop,
    is_due,
    is_ignored_stop,
    is_retryable,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import NodeHistory, Operation, history_key
from clusterd.policy.decide import decide
from clusterd.policy.live.action_order import ActionOrder, order_actions
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.cib_failures import with_only_result
from clusterd.policy.live.cib_rollouts import with_histories
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.operation_builder import build_operation
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role


def due_stops(context: DecisionContext) -> tuple[Operation, ...]:
    """Return the stops to repeat now, each after its own instance's notification.

    They come from a trial run in which the resources are failed but not blocked. So
    maintenance, unmanaged resources and the order of stops count as for any stop.
    """
    state = context.state
    blocked = _retryable_stops(context)
    counts = (state.status.fail_count(*place) for place in blocked)
    due = {(e.node, history_name(e.instance)) for e in counts if e and is_due(state, e)}
    if not due or not state.has_quorum:
        return ()
    state = _unblocked(state, blocked)
    trial = DecisionContext(state=state, decision=decide(to_cib(state), state.now_wall))
    order = order_actions(trial)
    stops = (
        build_operation(trial, each)
        for action in order.actions
        if action.task == "stop" and action.resource and action.node
        if (action.node.name, base_name(action.resource)) in due
        if _is_next(order, action)
        for each in (*_own_notifications(order, action), action)
    )
    return tuple(each for each in stops if each is not None)


def _retryable_stops(
    context: DecisionContext,
) -> dict[tuple[NodeName, ResourceName], NodeHistory]:
    """Return the histories with a failed stop for which the node is not fenced."""
    state, found = context.state, {}
    for count in state.status.fail_counts:
        place = (count.node, history_name(count.instance))
        history, node = state.status.of(*place), context.world.node(count.node)
        if history is None or node is None or not has_failed_stop(history):
            continue
        is_up = node.online and not context.needs_fencing(node)
        if is_up and is_retryable(state, history, count):
            found[place] = history
    return {k: v for k, v in found.items() if not _is_restarting(context, v)}


def _is_restarting(context: DecisionContext, history: NodeHistory) -> bool:
    """Tell whether the plan ignores the failed stop, and starts on the same node."""
    assert history.failure is not None, "its stop has failed"
    return is_ignored_stop(context.state.configuration, history.failure) and any(
        leaf.assigned_node is context.world.node(history.node)
        and leaf.next_role is not Role.STOPPED
        for leaf in leaves(context.world)
        if base_name(leaf) == history_name(history.instance)
    )


def _unblocked(
    state: ClusterState, blocked: dict[tuple[NodeName, ResourceName], NodeHistory]
) -> ClusterState:
    """Show each failed stop as a failed start, which the scheduler recovers from."""
    changed = {}
    for place, history in blocked.items():
        assert history.failure is not None, "its stop has failed"
        start = replace(
            history.failure,
            operation="start",
            outcome=Outcome.DONE,
            code=ExitCode.GENERIC_ERROR,
        )
        changed[history_key(*place)] = with_only_result(history, start)
    counts = tuple(
        each
        for each in state.status.fail_counts
        if (each.node, history_name(each.instance)) not in blocked
    )
    state = replace(state, status=replace(state.status, fail_counts=counts))
    return with_histories(state, changed)


def _own_notifications(order: ActionOrder, stop: Action) -> list[Action]:
    """Return the notification in which an agent may repair what makes its stop fail.

    `pgsqlms` does so only if the instance is to start again, which may have changed.
    """
    return [
        each
        for each in order.after[stop]
        if (each.resource, each.node) == (stop.resource, stop.node)
        and each.meta.get("notify_operation") == "stop"
    ]


def _is_next(order: ActionOrder, action: Action) -> bool:
    """Tell whether only notifications come first; they preceded the first attempt."""
    return all(
        each.task == "notify" and _is_next(order, each) for each in order.after[action]
    )
