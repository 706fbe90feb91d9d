"""Advice on stops that have failed, and warnings of those that were ignored."""

from collections.abc import Iterator

from clusterd.model.activity import has_never_run, may_be_active
from clusterd.model.agent import SCRIPT
from clusterd.model.format_changes import FAILED_STOP_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.state.documents import ProblemDocument
from clusterd.state.failed_stops import is_remembered, unconfirmed_stops
from clusterd.state.held_resources import is_blocked
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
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


def ignored_stop_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each `Script` whose failed `stop_command` was ignored."""
    for history in state.status.history.values():
        stop, node = history.last, history.node
        if stop is None or not stop.reason or may_be_active(history):
            continue
        name = history_name(history.instance)
        primitive = state.configuration.primitive(name)
        if stop.operation == "stop" and primitive and primitive.agent == SCRIPT:
            found = problem(
                "stop-failure-ignored",
                "warning",
                name,
                f"the stop of {name} on {node} has not done its work",
                stop.reason,
                f"complete it by hand, then: clusterctl cleanup {name} --node {node}",
                stop.finished_wall,
            )
            yield {**found, "hosts": [node]}
