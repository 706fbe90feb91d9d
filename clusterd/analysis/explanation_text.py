"""The sentences of an explanation, without layout."""

from clusterd.analysis.durations import format_seconds
from clusterd.model.reason import Reason
from clusterd.model.score import INFINITY, score_text
from clusterd.policy.events import NodeChange
from clusterd.policy.explain.findings import (
    ActionFinding,
    Check,
    InstanceFinding,
    NodeFinding,
    Subject,
)
from clusterd.policy.explain.what_if import WhatIf

_PERMANENT_BANS = (Subject.LOCATION, Subject.COLOCATION, Subject.SCORE)


def is_surplus(finding: InstanceFinding, taken: set[str]) -> bool:
    """Tell whether a stopped instance is banned from all nodes that are not `taken`."""
    if finding.now or finding.node is not None or not taken:
        return False
    return all(
        each.blocking is not None and each.blocking.subject is Subject.LOCATION
        for each in finding.nodes
        if each.node not in taken
    )


def placement_summary(finding: InstanceFinding) -> str:
    """Return `is started on n1, because:` or the like."""
    places = " ".join(node for node, _ in finding.now)
    role = finding.now[0][1].lower() if finding.now else "stopped"
    here = f"is {role} on {places}" if places else "is stopped"
    if finding.starting and len(finding.starting) == len(finding.now):
        here = f"is starting on {places}"
    if finding.lost and len(finding.lost) == len(finding.now):
        here = f"was {role} on {places}, which is lost"
    elif finding.is_blocked:
        return f"is blocked on {places}, and may still be running, because:"
    chosen = (each.blocking for each in finding.nodes if each.node == finding.node)
    if any(each and each.subject is Subject.QUORUM for each in chosen):
        return f"{here}, and cannot be placed now, because:"
    if finding.node is None and any(_is_failure(e.blocking) for e in finding.nodes):
        return f"{here}, and cannot run anywhere now, because:"
    if finding.node is None:
        return f"{here}, and will not run anywhere, because:"
    if [finding.node] == [node for node, _ in finding.now]:
        later = finding.role.lower()
        return f"{here}{f', and will be {later}' if later != role else ''}, because:"
    return f"{here}, and will be {finding.role.lower()} on {finding.node}, because:"


def _is_failure(check: Check | None) -> bool:
    """Tell whether failures are behind a ban, so that a retry or a cleanup lifts it."""
    return bool(
        check and (check.subject is Subject.FAILURES or _is_failure(check.behind))
    )


def total_text(finding: NodeFinding) -> str:
    """Return a node's score, or `never` or `not now` if it is ruled out."""
    blocking = finding.blocking
    is_banned = blocking is not None and blocking.subject is not Subject.SCORE
    if finding.total is None or finding.total <= -INFINITY or is_banned:
        is_lasting = blocking is None or blocking.subject in _PERMANENT_BANS
        return "never" if is_lasting and not _is_failure(blocking) else "not now"
    return score_text(finding.total)


def score_reason(finding: NodeFinding) -> str:
    """Return the reason for the node's ban, or else its score components."""
    blocking = finding.blocking
    if blocking is not None and blocking.subject is not Subject.SCORE:
        return f"{blocking.text}{check_source(blocking)}"
    return score_parts(finding)


def score_parts(finding: NodeFinding) -> str:
    """Return the components of a node's score."""
    return " · ".join(map(str, finding.parts)) or "no preference"


def check_source(check: Check) -> str:
    """Return the check's source in parentheses, unless its text already names it."""
    is_redundant = not check.source or check.source in check.text
    return "" if is_redundant else f" ({check.source})"


def reason_text(reason: Reason) -> str:
    """Return a reason with its source and scheduler rule."""
    source = f" ({reason.source})" if reason.source else ""
    rule = f"  [{reason.rule}]" if reason.rule else ""
    return f"{reason.text}{source}{rule}"


def what_if_event(finding: WhatIf) -> str:
    """Return the assumption, such as `n1 goes down`."""
    labels = {
        NodeChange.FAIL: "goes down",
        NodeChange.DOWN: "is switched off",
        NodeChange.UP: "comes back",
    }
    return f"{finding.node} {labels[finding.change]}"


def what_if_outcome(finding: WhatIf, *, is_one: bool) -> str:
    """Return the consequence; `is_one` if the resource has a single instance."""
    if not finding.serves:
        why = "" if finding.has_quorum else ": there would be no quorum"
        return f"→ it would not run anywhere{why}"
    if not finding.moves and finding.promoted is None:
        if finding.has_quorum:
            return "→ no, it stays"
        return "→ it stays, but there would be no quorum"
    ends = [
        f"{each.instance}: {' '.join(each.then) or 'stopped'}" for each in finding.moves
    ]
    if is_one and finding.moves:
        ends = [" ".join(finding.moves[0].then) or "stopped: no other node may run it"]
    if finding.promoted is not None:
        nodes = " ".join(finding.promoted)
        ends.append(f"promoted on {nodes}" if nodes else "no promoted instance")
    time = ""
    if finding.seconds:
        about = "about" if finding.is_known else "at least"
        time = f" in {about} {format_seconds(finding.seconds)}"
    condition = ", if a retry succeeds" if finding.needs_retry else ""
    if finding.confirm_off:
        commands = (f"`clusterctl node confirm-off {e}`" for e in finding.confirm_off)
        time = f", but only after {' and '.join(commands)}"
    quorum = "" if finding.has_quorum else ", and there would be no quorum"
    return f"→ {', '.join(ends)}{time}{condition}{quorum}"


def _sort_score(finding: NodeFinding) -> int:
    return -INFINITY - 1 if finding.total is None else finding.total


def ranked_nodes(finding: InstanceFinding) -> list[NodeFinding]:
    """Return the chosen node, then the others by descending score."""
    return sorted(
        finding.nodes,
        key=lambda each: (each.node != finding.node, -_sort_score(each), each.node),
    )


def action_text(finding: ActionFinding) -> str:
    """Return a scheduled action with its node and its first reason."""
    every = f" every {finding.interval_ms / 1000:g} s" if finding.interval_ms else ""
    where = f" on {finding.node}" if finding.node else ""
    why = f": {finding.reasons[0].text}" if finding.reasons else ""
    is_probe = finding.task == "monitor" and not finding.interval_ms
    task = "probe" if is_probe else finding.task
    return f"{task} {finding.instance}{every}{where}{why}"
