"""Describe the clone instances that wait for their `rejoin-command`, or run it."""

from collections.abc import Iterator
from math import ceil

from clusterd.model.rejoin import CANCELLED, obstacle, remaining_pause
from clusterd.model.resource import Clone
from clusterd.model.status import Rejoin
from clusterd.state.documents import ProblemDocument
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem


def rejoin_problems(state: Replicated, now_wall: float) -> Iterator[ProblemDocument]:
    """Yield a warning for each held instance, and for each failed `rejoin-if`."""
    for record in state.status.rejoins:
        clone = state.configuration.top_of(record.clone)
        if not isinstance(clone, Clone) or not (record.reason or record.error):
            continue
        name, node = record.clone, record.node
        retry = f"correct that; to retry at once: clusterctl cleanup {name}"
        if not record.reason:
            text, cause = f"`rejoin-if` of {name} fails on {node}", record.error
            hint = retry
        elif record.operation is not None:
            text, cause = f"{name} is rejoining on {node}", record.cause
            if record.error:
                cause = f"the last attempt failed: {record.error}"
            hint = f"wait; to cancel it: clusterctl resource ban {name} {node}"
        else:
            text = f"{name} has to rejoin on {node}"
            error = "" if record.error == CANCELLED else record.error
            failed = error and f"`rejoin-command` failed: {error}"
            outlook = _outlook(state, clone, record, now_wall)
            cause = f"{failed or record.cause} ({outlook})"
            hint = retry if failed else f"clusterctl history {name}"
        since = record.last_wall or None
        yield problem("replica-rejoin", "warning", name, text, cause, hint, since)


def _outlook(state: Replicated, clone: Clone, record: Rejoin, now_wall: float) -> str:
    """Say what the next attempt waits for."""
    if why := obstacle(state, clone, record.node):
        return f"no attempt while {why}"
    if not record.is_stopped:
        return "its instance must stop first"
    for each in state.status.rejoins:
        if each.clone == record.clone and each.operation is not None:
            return f"next attempt after that on {each.node}"
    if left := remaining_pause(record, now_wall):
        return f"next attempt in {ceil(left)} s"
    return "an attempt is due, unless a maintenance or a constraint prevents it"
