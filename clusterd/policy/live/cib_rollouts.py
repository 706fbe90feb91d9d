"""Roll out new clone parameters gradually: show waiting instances as up to date.

Their parameter digests are removed from the scheduler's input, so it does not restart
them before their turn.
"""

from dataclasses import replace

from clusterd.model.cluster import ClusterState
from clusterd.model.names import history_name
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.rollout import primitive_places
from clusterd.model.status import NodeHistory, history_key
from clusterd.policy.digest import is_same


def without_waiting_changes(state: ClusterState) -> ClusterState:
    """Return the state as the scheduler sees it: waiting instances are up to date."""
    waiting = primitive_places(e for r in state.status.rollouts for e in r.waiting)
    keys = (history_key(node, name) for node, name in sorted(waiting))
    histories = state.status.history
    hidden = {key: _without_digests(histories[key]) for key in keys if key in histories}
    return with_histories(state, hidden)


def with_local_parameter_errors(state: ClusterState) -> ClusterState:
    """Keep "not configured" from stopping instances that have other parameters.

    That error normally stops a clone on every node. Here it bans only its own node.
    """
    local = {
        key: without_fatal_errors(history)
        for key, history in state.status.history.items()
        if _spares_other_instances(state, history)
    }
    return with_histories(state, local)


def with_histories(
    state: ClusterState, changed: dict[str, NodeHistory]
) -> ClusterState:
    """Return the state with these histories replaced."""
    if not changed:
        return state
    status = replace(state.status, history={**state.status.history, **changed})
    return replace(state, status=status)


def _spares_other_instances(state: ClusterState, history: NodeHistory) -> bool:
    """Tell whether a fatal error concerns parameters that an instance does not have."""
    failure, name = history.last_failure, history_name(history.instance)
    if failure is None or failure.code is not ExitCode.NOT_CONFIGURED:
        return False
    clone = state.configuration.top_of(name)
    if not isinstance(clone, Clone):
        return False
    start = history.last_start if failure.interval else None
    names = [each.name for each in clone.copies] or [name]
    others = (state.status.of(m.name, each) for m in state.members for each in names)
    return any(
        each is not None
        and each.started is not None
        and not is_same(each.started.digest, (start or failure).digest)
        for each in others
    )


def _without_digests(history: NodeHistory) -> NodeHistory:
    """Make the parameters unknown, which counts as unchanged.

    A failure from before the last start keeps its digest, so the change clears it.
    """
    older = history.last_failure
    is_recent = older in (history.last, history.failure, *history.monitors.values())
    return replace(
        history,
        last=history.last and _unknown(history.last),
        last_start=history.last_start and _unknown(history.last_start),
        failure=history.failure and _unknown(history.failure),
        last_failure=_unknown(older) if older and is_recent else older,
        monitors={key: _unknown(each) for key, each in history.monitors.items()},
    )


def _unknown(result: OperationResult) -> OperationResult:
    return replace(result, digest="")


def without_fatal_errors(history: NodeHistory) -> NodeHistory:
    """Make "not configured" ban only the node of `history`."""
    return replace(
        history,
        last=history.last and _local(history.last),
        failure=history.failure and _local(history.failure),
        last_failure=history.last_failure and _local(history.last_failure),
        monitors={key: _local(each) for key, each in history.monitors.items()},
    )


def _local(result: OperationResult) -> OperationResult:
    """Replace the fatal exit code by a hard one (HIS-55, HIS-56)."""
    is_fatal = result.code is ExitCode.NOT_CONFIGURED
    return replace(result, code=ExitCode.NO_PERMISSION) if is_fatal else result
