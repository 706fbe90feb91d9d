"""Choose the `rejoin-if` and `rejoin-command` operations that are due."""

from collections.abc import Iterator

from clusterd.model.names import InstanceName, NodeName
from clusterd.model.rejoin import (
    CHECK_TIMEOUT,
    DEFAULT_TIMEOUT,
    remaining_pause,
    wanted_operations,
)
from clusterd.model.resource import Clone
from clusterd.model.status import REJOIN, Operation
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.notation import boolean
from clusterd.policy.live.retries import is_allowed


def due_rejoins(context: DecisionContext) -> tuple[Operation, ...]:
    """Return one operation per clone; the node that has waited longest comes first."""
    found = sorted(_candidates(context), key=lambda each: each[0], reverse=True)
    due = {e.clone: e for at, e in found if at <= context.state.now_wall}
    return tuple(due.values())


def next_rejoin(context: DecisionContext) -> float | None:
    """Return when the next pause ends, or None."""
    ends = (at for at, _ in _candidates(context) if at > context.state.now_wall)
    return min(ends, default=None)


def _candidates(context: DecisionContext) -> Iterator[tuple[float, Operation]]:
    """Yield each operation that may begin, with the end of its pause."""
    state = context.state
    for clone, node, task in wanted_operations(state, context.at_most_once):
        operation = _operation(context, clone, node, task) if state.has_quorum else None
        if operation is None:
            continue
        record = state.status.rejoin_of(clone.name, node)
        if left := remaining_pause(record, state.now_wall):
            yield state.now_wall + left, operation
        else:
            yield min(record.last_wall, state.now_wall) if record else 0.0, operation


def _operation(
    context: DecisionContext, clone: Clone, name: NodeName, task: str
) -> Operation | None:
    """Return the operation; None in maintenance, or where a constraint forbids it."""
    status, node = context.state.status, context.world.node(name)
    instances = [e for e in leaves(context.world) if base_name(e) == clone.child.name]
    if node is None or node.maintenance or context.needs_fencing(node):
        return None
    # An instance is also unmanaged if its own node is in maintenance, or it is blocked.
    if not instances or not instances[0].top.managed:
        return None
    if not any(each.managed for each in instances):
        return None
    resolved = context.resolved(instances[0], node)
    last = status.promotion_of(clone.name)
    if resolved is None or last is None or not is_allowed(context, instances[0], name):
        return None
    record = status.rejoin_of(clone.name, name)
    meta = {"clone_name": clone.name, "rejoin_primary": str(last.node)}
    command, timeout = clone.rejoin_if, CHECK_TIMEOUT
    if task == REJOIN:
        assert record is not None, "the instance is held"
        assert record.reason is not None, "the instance is held"
        meta["rejoin_reason"] = record.reason.value
        meta["rejoin_keep_data"] = boolean(name in last.overridden)
        command, timeout = clone.rejoin_command, clone.rejoin_timeout or DEFAULT_TIMEOUT
    return Operation(
        operation_id="",
        node=name,
        session=0,
        instance=InstanceName(clone.child.name),
        operation=task,
        timeout=timeout,
        agent=str(resolved.agent),
        params=resolved.params,
        meta=meta,
        private=context.primitives[clone.child.name].private,
        command=command or "",
    )
