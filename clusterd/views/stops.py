"""Advice on stops that have failed, and warnings of those that were not clean."""

from collections.abc import Iterator

from clusterd.model.activity import has_never_run, may_be_active
from clusterd.model.agent import SCRIPT
from clusterd.model.format_changes import FAILED_STOP_FORMAT
from clusterd.model.history import HistoryEntry
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import NodeHistory
from clusterd.state.documents import ProblemDocument, ProblemKind
from clusterd.state.failed_stops import is_remembered, unconfirmed_stops
from clusterd.state.held_resources import is_blocked
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import parts_of
from clusterd.views.problem_document import problem


def override_hint(state: Replicated, name: ResourceName, node: NodeName) -> str:
    """Say how to end a failed stop that a plain cleanup only repeats; else empty."""
    member = state.member(node)
    if member is None or member.state is not MemberState.ONLINE:
        return ""  # The override needs a probe there.
    if not any(map(is_remembered, unconfirmed_stops(state, name, node))):
        return ""
    step = f"clusterctl cleanup {name} --node {node} --override failed-stop"
    if state.format < FAILED_STOP_FORMAT:
        return (
            f"if the stop cannot succeed, reboot {node}; or stop it by hand, finalize"
            f" the upgrade, and run: {step}"
        )
    return f"if you have stopped it by hand: {step}"


def mistake_hint(state: Replicated, name: ResourceName) -> str:
    """Say what to do about a primitive that is blocked and has never run; else ""."""
    histories = (state.status.of(node, name) for node in state.status.nodes_with(name))
    held = [each for each in histories if each is not None and may_be_active(each)]
    if state.configuration.top_of(name) is None:
        return ""
    if not held or not all(is_blocked(e) and has_never_run(e) for e in held):
        return ""
    nodes = abbreviate([each.node for each in held])
    return (
        f"it has only failed on {nodes}; correct the parameters or the host, then:"
        f" clusterctl cleanup {name}; if it was added by mistake, remove it"
    )


def unclean_stop_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each stop that counts as successful, although it had failed.

    That is a stop that needed a kill, or a `Script` whose failure was ignored.
    """
    forced = _forced_stops(state)
    for history in state.status.history.values():
        stop, node = history.last, history.node
        if stop is not None and stop.operation == "stop" and stop.reason:
            if not may_be_active(history):
                yield from _of_last_stop(state, history, stop)
        elif forced and (name := history_name(history.instance), node) in forced:
            entry = forced[name, node]
            yield _forced(name, node, entry.cause, entry.at_wall)


def _of_last_stop(
    state: Replicated, history: NodeHistory, stop: OperationResult
) -> Iterator[ProblemDocument]:
    name, node, wall = history_name(history.instance), history.node, stop.finished_wall
    primitive = state.configuration.primitive(name)
    if primitive is None:
        return
    if primitive.agent == SCRIPT:
        text = f"the stop of {name} on {node} has not done its work"
        hint = f"complete it by hand, then: clusterctl cleanup {name} --node {node}"
        kind: ProblemKind = "stop-failure-ignored"
        found = problem(kind, "warning", name, text, stop.reason, hint, wall)
        yield {**found, "hosts": [node]}
    # The kill of a resource that had failed before is part of its recovery.
    elif stop.after_kill and history.last_failure is None:
        yield _forced(name, node, stop.reason, wall)


def _forced(name: str, node: str, cause: str, wall: float) -> ProblemDocument:
    text = f"{name} did not stop cleanly on {node}, and was killed"
    hint = (
        f"if it needs more time: clusterctl resource update {name} --op stop"
        f" timeout=DURATION; to end this warning: clusterctl cleanup {name}"
        f" --node {node}"
    )
    found = problem("stop-forced", "warning", name, text, cause, hint, wall)
    return {**found, "hosts": [node]}


def _forced_stops(state: Replicated) -> dict[tuple[str, str], HistoryEntry]:
    """Return, by primitive and node, the last stop if it killed a healthy resource.

    Only the history still has a stop after which the resource has started again.
    """
    found: dict[tuple[str, str], HistoryEntry] = {}
    failed: set[tuple[str, str]] = set()
    for entry in state.history:
        name = history_name(InstanceName(entry.resource))
        key = name, entry.node
        if entry.kind == "failed":
            failed.add(key)
        elif entry.kind == "started":
            failed.discard(key)
        elif entry.kind == "stopped":
            found.pop(key, None)
            if (
                entry.cause
                and key not in failed
                and state.configuration.primitive(name)
            ):
                found[key] = entry
        elif entry.kind == "cleanup" and found:
            names = parts_of(name, state)
            found = {
                (each, node): stop
                for (each, node), stop in found.items()
                if (name and each not in names) or entry.node not in ("", node)
            }
    return found
