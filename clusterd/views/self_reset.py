"""Say which nodes have reset themselves, which will, and which cannot."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from clusterd.model.backoff import has_failed_stop
from clusterd.model.format_changes import BLOCKED_RESOURCE_FORMAT, SELF_RESET_FORMAT
from clusterd.model.guard_rule import GuardRule
from clusterd.model.membership import Member, MemberState, ResetAbility
from clusterd.model.names import ResourceName, history_name
from clusterd.model.reset_limit import RESET_WINDOW, RESETS_MAX, limited_resources
from clusterd.model.status import NodeHistory
from clusterd.state.documents import ProblemDocument, ProtectionDocument, Severity
from clusterd.state.held_resources import (
    guard_rules,
    is_self_reset_on,
    reset_rule_on,
    resets_itself,
)
from clusterd.state.hosts import hosts_of
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem


class ResetObstacle(NamedTuple):
    """Why nodes do not reset themselves, and the step that changes that."""

    cause: str
    hint: str


_TURN_ON = "`clusterctl property set self-reset=true`"
_OBSTACLES = {
    ResetAbility.NO_OPTION: ResetObstacle(
        "the daemon runs without `--self-reset`",
        "add that option to ExecStart in clusterd.service, and reload the service",
    ),
    ResetAbility.OLD_GUARD: ResetObstacle(
        "the self-fencing process is too old to reset the host",
        "run `clusterctl cluster upgrade apply`",
    ),
    ResetAbility.NO_CAPABILITY: ResetObstacle(
        "clusterd lacks CAP_SYS_BOOT",
        "grant that capability and reboot, or accept the risk with `self-reset: false`",
    ),
}


def hosts_without_reset(state: Replicated, names: Iterable[str]) -> list[Member]:
    """Return the possible hosts of these resources that nothing would reset."""
    hosts = {e.name: e for name in names for e in hosts_of(state, ResourceName(name))}
    return [
        each
        for each in hosts.values()
        if each.state is not MemberState.PENDING
        and not each.watchdog
        and not resets_itself(state, each)
    ]


def reset_obstacle(state: Replicated, hosts: Sequence[Member]) -> ResetObstacle:
    """Return the obstacle of the first of some `hosts_without_reset`."""
    if not is_self_reset_on(state):
        first = "finalize the upgrade and " if state.format < SELF_RESET_FORMAT else ""
        hint = f"{first}run {_TURN_ON}, or use a watchdog"
        return ResetObstacle("the property `self-reset` is off", hint)
    ability = hosts[0].reset_ability
    nodes = abbreviate([each.name for each in hosts if each.reset_ability is ability])
    cause, hint = _OBSTACLES[ability]
    return ResetObstacle(f"{cause} on {nodes}", hint)


def unenforced_resources(protection: Iterable[ProtectionDocument]) -> list[str]:
    """Return the resources that can run twice if their stop fails without quorum."""
    return sorted(
        {e["resource"] for e in protection if e.get("failed_stop") == "twice"}
    )


def self_reset_problems(
    state: Replicated, protection: Sequence[ProtectionDocument]
) -> Iterator[ProblemDocument]:
    """Report the nodes that were told to reset themselves, but cannot.

    With neither the option nor an explicit property, as in a trial, nobody has asked
    for that. `apply` and `cluster health` still give advice.
    """
    if not is_self_reset_on(state):
        return
    names = unenforced_resources(protection)
    is_explicit = state.configuration.properties.self_reset
    if hosts := [
        each
        for each in hosts_without_reset(state, names)
        if each.state is MemberState.ONLINE
        and (is_explicit or each.reset_ability is not ResetAbility.NO_OPTION)
    ]:
        text = f"{abbreviate(names)} can run twice if a stop fails without quorum"
        cause, hint = reset_obstacle(state, hosts)
        yield problem("self-reset-unusable", "warning", "self-reset", text, cause, hint)


def past_resets(state: Replicated, now_wall: float) -> Iterator[ProblemDocument]:
    """Report each resource that has caused a recent reset, or is no longer started."""
    resets = state.status.resets
    limited = limited_resources(resets)
    for name, last in {each.resource: each for each in resets}.items():
        nodes = list(dict.fromkeys(e.node for e in resets if e.resource == name))
        cause = f"without quorum, its stop {last.error or 'did not end in time'}"
        if name in limited:
            text = f"{name} cannot fail over or start again: it keeps causing resets"
            cause = f"{RESETS_MAX} resets in an hour, of {abbreviate(nodes)}; {cause}"
        elif now_wall - last.wall < RESET_WINDOW:
            text = f"{name} caused a reset of {last.node}"
        else:
            continue
        hint = (
            f"make its stop work without the network, then: clusterctl cleanup {name}"
        )
        severity: Severity = "error" if name in limited else "warning"
        found = problem("caused-reset", severity, name, text, cause, hint, last.wall)
        yield {**found, "hosts": [*nodes]}


def expected_resets(state: Replicated) -> Iterator[ProblemDocument]:
    """Report each node that a failed stop will reset when its lease ends."""
    failed = filter(has_failed_stop, state.status.history.values())
    for node in dict.fromkeys(each.node for each in failed):
        member = state.member(node)
        if member is None or member.state is not MemberState.ONLINE:
            continue
        names = [
            name
            for name, rule in guard_rules(state, node).items()
            if (history := state.status.of(node, name)) is not None
            and has_failed_stop(history)
            and history.started is not None
            and _resets_for(state, member, history, rule)
        ]
        if not names:
            continue
        hint = f"make the stop succeed before you stop clusterd on {node}"
        if state.format < BLOCKED_RESOURCE_FORMAT:
            hint += ", or run `clusterctl cluster upgrade finalize`"
        text = f"{node} will reset itself if it loses quorum or its daemon stops"
        cause = f"the stop of {abbreviate(names)} has failed there"
        found = problem("reset-expected", "warning", node, text, cause, hint)
        yield {**found, "hosts": [node]}


def _resets_for(
    state: Replicated, member: Member, history: NodeHistory, rule: GuardRule
) -> bool:
    """Tell whether the member resets if the guard cannot stop this resource either."""
    if member.watchdog:
        is_killed = rule is GuardRule.PROCESS and not _has_leftovers(history)
        return not is_killed and rule not in (GuardRule.KERNEL, GuardRule.SUSPENDED)
    name = history_name(history.instance)
    return resets_itself(state, member) and bool(
        reset_rule_on(state, member.name, name, rule)
    )


def _has_leftovers(history: NodeHistory) -> bool:
    return history.failure is not None and bool(history.failure.leftovers)
