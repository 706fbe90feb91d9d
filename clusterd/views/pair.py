"""What `status` says about two nodes: takeover, tie-breaker and `on-doubt: start`."""

from collections.abc import Iterator

from clusterd.model.fencing import FencingState
from clusterd.model.isolation import started_without_quorum, starts_all_without_quorum
from clusterd.model.membership import MemberState
from clusterd.state.documents import ProblemDocument, WaitDocument
from clusterd.state.held_resources import held_resources
from clusterd.state.isolation import has_exit_bans
from clusterd.state.local_view import RECOVER_HINT, LocalView, TakeoverView
from clusterd.state.name_lists import abbreviate
from clusterd.state.pair import is_pair
from clusterd.state.replicated import Replicated, voting
from clusterd.views.problem_document import problem

TIEBREAKER_UNUSED = "`tiebreaker` has no effect: it is only for two nodes"


def can_take_over(state: Replicated) -> bool:
    """Tell whether one of two voters starts the resources of the other by itself."""
    configuration = state.configuration
    return (
        configuration.has_fencing
        or bool(configuration.properties.tiebreaker and is_pair(state))
        or starts_all_without_quorum(configuration)
    )


def lacks_takeover(state: Replicated) -> bool:
    """Tell whether resources depend on two voters, of which neither can take over."""
    return (
        len(voting(state.full_members)) == 2
        and len(state.hosts) > 1
        and bool(state.configuration.resources)
        and not can_take_over(state)
    )


def has_unused_tiebreaker(state: Replicated) -> bool:
    """Tell whether a tie-breaker is configured, but there are more than two members."""
    is_set = bool(state.configuration.properties.tiebreaker)
    return is_set and len(state.full_members) > 1 and not is_pair(state)


def two_holders_note(state: Replicated) -> str:
    """Return the consequence of `on-doubt: start`; empty if nothing has it."""
    names = sorted(started_without_quorum(state.configuration))
    if not names:
        return ""
    return (
        f"a partition can give two holders of {abbreviate(names)}: with `on-doubt:"
        " start`, a node that hears no other starts them without quorum"
    )


def takeover_hint(takeover: TakeoverView) -> str:
    """Return only the commands that the node will accept."""
    if takeover.obstacle:
        return RECOVER_HINT.replace("the other node", takeover.partner)
    name = takeover.partner
    return (
        f"start or reconnect {name}; if you are certain that {name} is off: clusterctl"
        f" node confirm-off {name}"
    )


def takeover_waits(local: LocalView) -> Iterator[WaitDocument]:
    """Yield the fencing that the survivor of two nodes is attempting."""
    if local.takeover is None:
        return
    name = local.takeover.partner
    if any(e.is_pending and e.target == name for e in local.takeover.fencings or ()):
        yield {"kind": "fencing", "node": name, "text": f"the fencing of {name}"}


def survivor_problems(state: Replicated, local: LocalView) -> Iterator[ProblemDocument]:
    """Yield what this node does without quorum; `state` is the observed one."""
    what = f"node {local.node}"
    if local.isolated is not None:
        names = abbreviate(sorted(started_without_quorum(state.configuration)))
        text = f"{local.node} manages {names} without quorum"
        cause = "another node that it does not hear may run them too"
        if has_exit_bans(local.isolated, local.node):
            cause = "it stops them, because it is evicted or its daemon is exiting"
        yield problem("isolated", "warning", what, text, cause)
    is_surviving = local.takeover is not None and local.lease_valid
    if is_surviving and (held := sorted(held_resources(state, local.node))):
        text = f"{local.node} keeps running {abbreviate(held)}"
        cause = "without quorum, they are not restarted if they fail"
        yield problem("recovery-paused", "warning", what, text, cause)
    fencings = local.takeover.fencings or () if local.takeover else ()
    failed = [
        e for e in fencings if e.number > state.index and e.state is FencingState.FAILED
    ]
    if failed:
        last, hint = failed[-1], "clusterctl fencing status"
        text, what = f"{last.target} could not be fenced", f"node {last.target}"
        yield problem(
            "fencing-failed", "error", what, text, last.detail, hint, last.ended_wall
        )


def tiebreaker_problems(
    state: Replicated, local: LocalView
) -> Iterator[ProblemDocument]:
    """Yield why the tie-breaker would not let a survivor continue."""
    location = state.configuration.properties.tiebreaker
    if has_unused_tiebreaker(state):
        hint = "clusterctl property unset tiebreaker"
        yield problem(
            "tiebreaker-unusable", "warning", "tiebreaker", TIEBREAKER_UNUSED, "", hint
        )
    if not location or not is_pair(state) or not local.has_quorum:
        return
    current, reports = state.tiebreaker, local.tiebreaker
    causes = [f"on {node}: {e.fault}" for node, e in sorted(reports.items()) if e.fault]
    token = current.token if current else None
    tests = [each.has_won_test for each in reports.values() if each.token == token]
    if tests in ([True, True], [False, False]):
        causes.append("its agent gave both nodes the same result for one claim")
    is_whole = all(e.state is MemberState.ONLINE for e in state.full_members)
    hint = "check that both nodes have the same storage there, and can write to it"
    if causes:
        text = f"the tie-breaker {location} is not usable"
        cause = "; ".join(causes)
        yield problem("tiebreaker-unusable", "warning", "tiebreaker", text, cause, hint)
    elif is_whole and not (current and current.is_armed):
        text = f"the tie-breaker {location} is not in use yet"
        cause = "both nodes must vote, and test it first"
        yield problem("tiebreaker-unusable", "warning", "tiebreaker", text, cause)
