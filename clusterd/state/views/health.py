"""The findings of a health check: what is wrong or will be, and what to do."""

from collections.abc import Callable, Iterator, Sequence
from typing import TypeAlias

from clusterd.model.names import NodeName
from clusterd.state.documents import HealthCheckDocument, HealthDocument, Verdict
from clusterd.state.formats import FORMAT
from clusterd.state.local_view import REMOVED_HINT, removed_text
from clusterd.state.replicated import Replicated, voting
from clusterd.state.views.protection import protection_documents
from clusterd.state.views.protection_text import summaries
from clusterd.state.vitals import Vitals, VitalsResponse

CLOCK_SKEW_MAX = 1.0
"""Seconds. Nothing decides by the wall clock, but people compare logs by it."""
CERTIFICATE_DAYS = 30
DISK_LOW, DISK_FULL = 500 * 2**20, 50 * 2**20
_DAY = 86_400.0
_FENCES = ("fence", "stonith")

Finding: TypeAlias = tuple[Verdict, str, str]
"""How bad, what, and what to do."""
Check: TypeAlias = Callable[[Replicated, Sequence[Vitals]], Iterator[Finding]]


def health_document(
    state: Replicated, found: Sequence[VitalsResponse], timing: str = ""
) -> HealthDocument:
    """Judge what the nodes said; `found` begins with the answering node itself."""
    vitals = [each.vitals for each in found if each.vitals is not None]
    checks: list[HealthCheckDocument] = []
    for name, ok_text, check in _CHECKS:
        findings = [*check(state, vitals)]
        if name == "clocks":
            findings += _clock_skew(found)
        if name == "links":
            findings += _unreachable(found)
        if name == "votes":
            findings += _missing_votes(state, found)
        checks += [_document(name, *each) for each in findings] or [
            _document(name, "ok", ok_text, "")
        ]
    checks += [
        _document("protection", "ok", text, advice)
        for text, advice in summaries(protection_documents(state, timing))
    ]
    return {
        "cluster": state.cluster,
        "node": found[0].node,
        "examined": [each.node for each in vitals],
        "checks": checks,
    }


def removed_health_document(
    state: Replicated, node: NodeName, removal: str
) -> HealthDocument:
    """Return the health of a removed node; `removal` is as in `Live`."""
    text = f"{removed_text(node)}: {removal}"
    return {
        "cluster": state.cluster,
        "node": node,
        "examined": [node],
        "checks": [_document("membership", "error", text, REMOVED_HINT)],
    }


def _document(
    check: str, verdict: Verdict, text: str, hint: str
) -> HealthCheckDocument:
    return {"check": check, "verdict": verdict, "text": text, "next": hint}


def _clock_skew(found: Sequence[VitalsResponse]) -> Iterator[Finding]:
    here = found[0].node
    for each in found[1:]:
        if (
            each.vitals is None
            or abs(each.clock_offset) - each.clock_uncertainty <= CLOCK_SKEW_MAX
        ):
            continue
        word = "ahead of" if each.clock_offset > 0 else "behind"
        text = f"the clock of {each.node} is {abs(each.clock_offset):.1f} s {word} {here}'s"
        yield "warning", text, f"on {each.node}: chronyc makestep"


def _unreachable(found: Sequence[VitalsResponse]) -> Iterator[Finding]:
    for each in found:
        if each.vitals is None:
            text = f"{each.node} was not examined: {each.error}"
            yield "error", text, f"on {each.node}: clusterctl cluster health"


def _missing_votes(
    state: Replicated, found: Sequence[VitalsResponse]
) -> Iterator[Finding]:
    """Yield what the silence of some means for the votes of three or more."""
    non_voters = {each.name for each in state.members if not each.has_vote}
    votes = [each for each in found if each.node not in non_voters]
    voters, there = len(votes), sum(each.vitals is not None for each in votes)
    if voters < 3 or there > voters // 2 + 1 or there == voters:
        return
    told, next_ = f"{there} of {voters} nodes answer", "clusterctl node list"
    if there > voters // 2:
        yield "warning", f"{told}: the loss of one more stops everything", next_
    else:
        yield "error", f"{told}: no majority", next_


def _clocks(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        if each.is_synchronised is False:
            text = f"nothing keeps the clock of {each.node} right"
            yield "warning", text, f"on {each.node}: apt-get install chrony"


def _links(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        for peer, error in each.links.items():
            if error:
                text = f"{each.node} does not reach {peer}: {error}"
                ports = "open TCP ports 7447 and 7448 between all nodes"
                is_down = "refused" in error  # The way there is open.
                start = f"on {peer}: systemctl start clusterd"
                yield "error", text, start if is_down else ports


def _packets(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        for peer, size in each.lost_sizes.items():
            text = f"packets of {size} bytes from {each.node} do not reach {peer}"
            hint = (
                f"on {each.node}: ip link set dev NIC mtu {size - 100}, or mend the way"
            )
            yield "error", text, hint


def _agents(state: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        for agent in each.missing_agents:
            users = ", ".join(
                part.name
                for part in state.configuration.primitives()
                if str(part.agent) == agent
            )
            text = f"{each.node} has no agent {agent}, which {users} needs"
            yield "error", text, f"install it on {each.node}, or ban {users} there"
        for name in each.missing_secrets:
            text = f"{each.node} has no secret {name}, which a resource needs"
            yield "error", text, f"clusterctl secret set {name}"


def _units(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        for resource, units in each.enabled_units.items():
            text = (
                f"{resource} may start outside the cluster's control on {each.node}:"
                f" systemd has {', '.join(units)} enabled"
            )
            fix = f"on {each.node}: systemctl disable {' '.join(units)}"
            yield "warning", text, fix


def _fencing(state: Replicated, _: Sequence[Vitals]) -> Iterator[Finding]:
    if _has_device(state):
        return
    stuck = dict.fromkeys(
        each["resource"]
        for each in protection_documents(state, "")
        if each["wait"] is None
        and each["basis"] != "maintenance"
        and not each["waits_for"]
    )
    if stuck:
        text = (
            f"no fencing device, but {', '.join(stuck)} may start elsewhere only when"
            " the lost node is known to be off"
        )
        yield "warning", text, "after a loss: clusterctl node confirm-off NODE"


def _has_device(state: Replicated) -> bool:
    parts = state.configuration.primitives()
    return any(each.agent.standard in _FENCES for each in parts)


def _votes(state: Replicated, _: Sequence[Vitals]) -> Iterator[Finding]:
    voters = len(voting(state.members))
    if voters == 2 and _has_device(state):
        return  # The survivor fences the other one, and goes on alone.
    if state.cluster and voters < 3:
        word = "one node" if voters == 1 else f"{voters} nodes"
        text = f"{word}: the loss of one leaves no majority, and everything stops"
        yield "warning", text, "clusterctl cluster token, and join a third machine"


def _versions(state: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    versions = {each.node: each.version for each in vitals}
    newest = max(versions.values(), key=_numbers, default="")
    for node, version in versions.items():
        if version != newest:
            text = f"{node} runs {version}, others {newest}"
            yield (
                "warning",
                text,
                f"on {node}: upgrade, then systemctl reload clusterd",
            )
    for each in vitals:
        if each.outdated:
            text = (
                f"{each.node} has the {' and '.join(each.outdated)} of an earlier"
                " version: after a lost lease it only kills, and stops nothing"
            )
            hint = (
                f"clusterctl standby {each.node} --wait; on {each.node}:"
                r" pkill -f 'clusterd\.(guard|runner) ';"
                f" clusterctl online {each.node}"
            )
            yield "warning", text, hint
    if state.members and state.format < FORMAT and len({*versions.values()}) == 1:
        text = "an upgrade is not finalized: older versions may still come back"
        yield "warning", text, "clusterctl cluster upgrade finalize"


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".") if part.isdigit())


def _certificates(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        end = each.certificate_ends_wall
        if end is None or end - each.wall > CERTIFICATE_DAYS * _DAY:
            continue
        days = int((end - each.wall) / _DAY)
        hint = f"on {each.node}: look at the clock, then systemctl restart clusterd"
        if end <= each.wall:
            yield "error", f"the certificate of {each.node} has expired", hint
        else:
            text = f"the certificate of {each.node} ends in {days} days"
            yield "warning", text, hint


def _disk(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        if each.disk_free < DISK_LOW:
            verdict: Verdict = "error" if each.disk_free < DISK_FULL else "warning"
            free = f"{each.disk_free // 2**20} MiB free for the log of {each.node}"
            yield verdict, free, f"on {each.node}: df -h /var/lib/clusterd"


def _timing(_: Replicated, vitals: Sequence[Vitals]) -> Iterator[Finding]:
    for each in vitals:
        if not each.is_punctual:
            text = f"the daemon of {each.node} has no real-time priority"
            hint = f"on {each.node}: start it with the packaged clusterd.service"
            yield "warning", text, hint
        if not each.has_filter:
            text = f"{each.node} has no nftables: its addresses are given up later"
            yield "warning", text, f"on {each.node}: apt-get install nftables"


_CHECKS: tuple[tuple[str, str, Check], ...] = (
    ("links", "every node reaches every other", _links),
    ("packets", "no full packet was lost", _packets),
    ("clocks", "synchronised, and the same everywhere", _clocks),
    ("votes", "a majority survives the loss of a node", _votes),
    ("agents", "every node has the agents that are configured", _agents),
    ("units", "no systemd unit of an exclusive resource is enabled", _units),
    ("fencing", "nothing waits for a fencing device", _fencing),
    ("versions", "the same on every node", _versions),
    ("certificates", f"good for more than {CERTIFICATE_DAYS} days", _certificates),
    ("disk", "room for the log", _disk),
    ("timing", "real-time priority and nftables everywhere", _timing),
)
