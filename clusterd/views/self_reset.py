"""Say on which nodes no reset follows a failed stop of class `stop`, and why."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from clusterd.model.format_changes import SELF_RESET_FORMAT
from clusterd.model.membership import Member, MemberState, ResetAbility
from clusterd.model.names import ResourceName
from clusterd.state.documents import ProblemDocument, ProtectionDocument
from clusterd.state.held_resources import is_self_reset_on, resets_itself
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
