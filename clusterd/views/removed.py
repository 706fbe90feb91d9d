"""Problems with resources that were removed from the configuration."""

from collections.abc import Iterator

from clusterd.model.backoff import is_retryable
from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName, history_name
from clusterd.model.result import OperationResult
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.removed import removed_histories
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem


def removed_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield an error for each removed primitive whose stop has failed."""
    online = {each.name for each in state.members if each.state is MemberState.ONLINE}
    failed: dict[ResourceName, list[OperationResult]] = {}
    active: set[ResourceName] = set()
    for history in removed_histories(state):
        name, failure = history_name(history.instance), history.failure
        active.add(name)
        if history.node in online and failure and failure.operation == "stop":
            failed.setdefault(name, []).append(failure)
    needs = {each.name: each.stops_before for each in state.status.removed}
    for name, results in sorted(failed.items()):
        nodes = abbreviate(sorted(each.node for each in results))
        last = max(results, key=lambda each: each.finished_wall)
        cause = f"stop failed: {last.reason or f'exit {last.code.value}'}"
        if waiting := [each for each in needs.get(name, ()) if each in active]:
            cause += f"; the stop of {abbreviate(waiting)} waits for it"
        hint = f"correct the cause, then: clusterctl cleanup {name}"
        if all(_is_retried(state, each) for each in results):
            hint = "correct the cause; the stop is retried automatically"
        text = f"{name} was removed, but may still be running on {nodes}"
        since = last.finished_wall
        yield problem("removed-stop-failed", "error", name, text, cause, hint, since)


def _is_retried(state: Replicated, failure: OperationResult) -> bool:
    place = (failure.node, history_name(failure.instance))
    history, count = state.status.of(*place), state.status.fail_count(*place)
    view = state.view(has_quorum=True, now_wall=0.0)
    return bool(history and count and is_retryable(view, history, count))
