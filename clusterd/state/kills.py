"""Record which resources the cluster has killed, so that no probe blames them for it.

Many agents report a killed service as failed, not as stopped. That failure needs the
usual recovery, but it is not counted (docs/explanation/failure-recovery.md).
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.activity import has_never_run, may_be_active
from clusterd.model.backoff import is_refused_probe
from clusterd.model.exclusive import activating_operation, is_unleased
from clusterd.model.format_changes import RECORDED_KILLS_FORMAT
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.result import OperationResult, Outcome
from clusterd.state.replicated import Replicated

_STARTS = ("start", "migrate_from")


def record_session_kills(
    state: Replicated, node: NodeName, *, was_off: bool
) -> Replicated:
    """Record what ended with a node's lease, or everything if the machine `was_off`.

    Call it before the node's history is reset.
    """
    names = (
        name
        for each in state.status.histories_on(node)
        if may_be_active(each) and (each.last or activating_operation(each))
        for name in [history_name(each.instance)]
        if was_off or not is_unleased(state.configuration, name, each)
    )
    return with_more_killed(state, node, names)


def attribute_to_kill(state: Replicated, result: OperationResult) -> OperationResult:
    """Set `after_kill` on a probe that finds a crash which the cluster has caused."""
    if not result.is_probe:
        return result
    killed = state.status.killed.get(result.node, ())
    is_ours = result.may_be_crash and history_name(result.instance) in killed
    return replace(result, after_kill=is_ours)


def track_kills(state: Replicated, result: OperationResult) -> Replicated:
    """Record a forced stop; forget a kill when nothing of it can be found any more."""
    node, name = result.node, history_name(result.instance)
    if result.after_kill:
        return with_more_killed(state, node, [name])
    killed = state.status.killed.get(node, ())
    if name not in killed or result.outcome in (Outcome.LOST, Outcome.CANCELLED):
        return state
    is_answered = result.is_probe and not is_refused_probe(result, state.format)
    if is_answered or result.operation in _STARTS:
        return with_killed(state, node, (each for each in killed if each != name))
    return state


def with_killed(
    state: Replicated, node: NodeName, names: Iterable[ResourceName]
) -> Replicated:
    """Replace the killed primitives of `node`; unconfigured ones are never probed."""
    if state.format < RECORDED_KILLS_FORMAT:
        return state
    kept = tuple(sorted({e for e in names if state.configuration.top_of(e)}))
    if kept == state.status.killed.get(node, ()):
        return state
    killed = {**state.status.killed, node: kept}
    if not kept:
        del killed[node]
    return replace(state, status=replace(state.status, killed=killed))


def with_more_killed(
    state: Replicated, node: NodeName, names: Iterable[ResourceName]
) -> Replicated:
    """Add those of these primitives that have run there."""
    histories = ((name, state.status.of(node, name)) for name in names)
    new = (name for name, each in histories if each is None or not has_never_run(each))
    return with_killed(state, node, (*state.status.killed.get(node, ()), *new))
