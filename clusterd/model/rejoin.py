"""Decide when a clone's `rejoin-command` and `rejoin-if` may run on a node.

The log enforces these rules, and the planner proposes operations by them. See
docs/explanation/promotable-clones.md.
"""

from collections.abc import Iterator

from clusterd.model.activity import may_be_active, may_be_promoted
from clusterd.model.at_most_once import AtMostOnce
from clusterd.model.backoff import configured_on_fail, is_missing_software
from clusterd.model.configuration import Configuration
from clusterd.model.data_loss import (
    ClusterFacts,
    leaving_nodes,
    staying_instances,
)
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, history_name
from clusterd.model.promotion import promotion_score
from clusterd.model.resource import Clone, OnFail
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import REJOIN, REJOIN_IF, NodeHistory, Rejoin

DEFAULT_TIMEOUT = 3600.0
CHECK_TIMEOUT = 60.0
FIRST_PAUSE, MAX_PAUSE = 10.0, 300.0
LINE_MAX = 400
CANCELLED = "it was cancelled"
STREAK_ENDS_AFTER = 3600.0
"""Seconds without a run of either command after which attempts count from one again."""


@IdentityCache
def rejoining_clones(configuration: Configuration) -> list[Clone]:
    """Return the clones that have a `rejoin-command`."""
    clones = (each for each in configuration.resources if isinstance(each, Clone))
    return [each for each in clones if each.rejoin_command]


def pause_after(runs: int) -> float:
    """Return the seconds to wait after this many runs of a command in a row."""
    return min(FIRST_PAUSE * 2.0 ** min(runs - 1, 10), MAX_PAUSE)


def remaining_pause(record: Rejoin | None, now_wall: float) -> float:
    """Return the rest of the pause; a clock that was set back ends it."""
    if record is None or now_wall < record.last_wall:
        return 0.0
    return max(0.0, record.last_wall + record.pause - now_wall)


def healthy_primary(state: ClusterFacts, clone: Clone) -> NodeName | None:
    """Return the last primary if it runs without a failure and is to stay."""
    last = state.status.promotion_of(clone.name)
    if last is None or last.node not in staying_instances(state, clone):
        return None
    history = state.status.of(last.node, clone.child.name)
    is_steady = history is not None and not _is_changing(history)
    return last.node if is_steady and may_be_promoted(history) else None


def is_down(rule: AtMostOnce, history: NodeHistory, *, was_stopped: bool) -> bool:
    """Tell whether nothing of an instance runs, whatever its agent reports.

    `was_stopped`: it has been down before, and the cluster has not started it since.
    """
    last = history.last
    if last is None or history.pending:
        return False
    if not may_be_active(history):
        return True
    if last.is_probe:
        return last == history.failure and (last.after_kill or was_stopped)
    primitive = rule.configuration.primitive(history_name(history.instance))
    stops = (e for e in (primitive.operations if primitive else ()) if e.name == "stop")
    is_blocked = OnFail.BLOCK.value in configured_on_fail(rule.configuration, stops)
    return not is_blocked and rule.is_crashed_primary(history)


def has_failed(history: NodeHistory) -> bool:
    """Tell whether a failure is on record that the instance's data may have caused."""
    return history.last_failure is not None and not is_missing_software(history.last)


def next_operation(
    state: ClusterFacts, rule: AtMostOnce, clone: Clone, node: NodeName
) -> str:
    """Return which of the two operations may run on `node` now; empty if neither.

    One that is running is cancelled as soon as this no longer returns it.
    """
    history = state.status.of(node, clone.child.name)
    if history is None or obstacle(state, clone, node):
        return ""
    record = state.status.rejoin_of(clone.name, node)
    if record is not None and record.reason:
        return REJOIN if is_down(rule, history, was_stopped=record.is_stopped) else ""
    if not clone.rejoin_if or node == healthy_primary(state, clone):
        return ""
    return REJOIN_IF if _may_have_diverged(state, rule, clone, history) else ""


def obstacle(state: ClusterFacts, clone: Clone, node: NodeName) -> str:
    """Say what keeps both commands from running on `node`; empty if nothing does."""
    member = next((each for each in state.members if each.name == node), None)
    if member is None or member.state is not MemberState.ONLINE:
        return f"{node} is not online"
    if node in leaving_nodes(state, clone):
        return f"{node} is banned or in standby"
    return "" if healthy_primary(state, clone) else "there is no healthy primary"


def wanted_operations(
    state: ClusterFacts, rule: AtMostOnce
) -> Iterator[tuple[Clone, NodeName, str]]:
    """Yield the operations that may begin, in the clones where none is running."""
    status = state.status
    busy = {each.clone for each in status.rejoins if each.operation is not None}
    for clone in rejoining_clones(state.configuration):
        if clone.name not in busy:
            for node in sorted(status.nodes_with(clone.child.name)):
                if operation := next_operation(state, rule, clone, node):
                    yield clone, node, operation


def is_negative_answer(result: OperationResult) -> bool:
    """Tell whether `rejoin-if` has exited with 1; other codes have a reason."""
    is_plain = result.outcome is Outcome.DONE and not result.reason
    return is_plain and result.code is ExitCode.GENERIC_ERROR


def last_line(result: OperationResult) -> str:
    """Return the last line that a command has printed."""
    line = result.output.strip().rpartition("\n")[2]
    return "".join(filter(str.isprintable, line)).strip()[:LINE_MAX]


def describe_failure(result: OperationResult) -> str:
    """Return the reason for a failure, and the last line that was printed."""
    texts = dict.fromkeys(filter(None, (result.reason, last_line(result))))
    return ": ".join(texts) or f"exit {result.code.value}"


def _may_have_diverged(
    state: ClusterFacts, rule: AtMostOnce, clone: Clone, history: NodeHistory
) -> bool:
    """Tell whether a replica runs with a negative score, or is down after a failure."""
    if history.node in staying_instances(state, clone):
        score = promotion_score(clone, state.status.attributes_on(history.node))
        is_replica = not may_be_promoted(history) and not _is_changing(history)
        return is_replica and (score or 0) < 0
    # What a probe has just found is first left to the agent's own recovery.
    is_found = history.last is not None and history.last.is_probe
    return (
        has_failed(history)
        and not is_found
        and is_down(rule, history, was_stopped=False)
    )


def _is_changing(history: NodeHistory) -> bool:
    return any(e.operation in ("promote", "demote") for e in history.pending)
