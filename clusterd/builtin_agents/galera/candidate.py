"""Coordinate the Galera bootstrap through node attributes and promotion scores.

Each member publishes its state in a transient node attribute. The last one to report
runs the election and gives the winner a promotion score.

A second attribute has the details `history`, `ports`, `uuid` (of a running server),
`name` (in hex, the cluster name that it was started with), `writer` (its clients made
the latest commits) and `waits` (a local obstacle keeps it from joining).

A waiting member lists in `needs` the ports on which it must receive a state transfer.
Each serving member tests them, and lists in `blocked` those that it cannot reach.
"""

import os
import time

from clusterd.builtin_agents.galera.election import (
    BOOTSTRAPPING,
    EMPTY,
    KEEP_ONE,
    LOST_MAJORITY,
    NON_PRIMARY,
    PARTIAL,
    SERVING,
    STANDALONE,
    ElectionResult,
    choose_bootstrap_node,
    parse_position,
)
from clusterd.builtin_agents.galera.history import (
    Bootstrap,
    describe_divergence,
    extend,
    format_history,
    parse_history,
)
from clusterd.builtin_agents.galera.settings import GROUP_PORT
from clusterd.builtin_agents.galera.transfer import unreachable_ports
from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.connection import is_answered
from clusterd.ocf.faults import IN_PROGRESS, Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.members import Member, this_member
from clusterd.ocf.memory import Memory
from clusterd.ocf.promotion import clear_promotion_score, set_promotion_score
from clusterd.ocf.recovery import Outage

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

PORT = GROUP_PORT
"""The replication port of a member that has published none."""
SCORE = 100
"""The promotion score of a member that may start its server now."""
RENAME_STEP = "change it back, or set it on all members and restart them together"
_CONNECT_TIMEOUT = 2.0
"""Timeout in seconds for connecting to another member."""
_PORT_TEST_WAIT = 14.0
"""Seconds in which a serving member's monitor has run and tested two ports."""


class Report:
    """What a member has published."""

    def __init__(self, member: Member, state: str, details: str) -> None:
        self.member = member
        self.state = state
        self.position = parse_position(state)
        fields = _parse_details(details)
        self.history = parse_history(fields.get("history"))
        self.uuid = fields.get("uuid", "")
        self.cluster_name = _decode(fields.get("name", ""))
        # COMPAT(0.6.0): that agent has its faults here, and not where `Recovery` does.
        self.has_fault = "fault" in fields
        self.is_writer = "writer" in fields
        self.is_waiting = "waits" in fields
        self.ports = _parse_ports(fields.get("ports", ""))
        self.needs = _parse_ports(fields.get("needs", ""))
        tested = (each.partition(":") for each in fields.get("blocked", "").split("/"))
        self.blocked = {name: _parse_ports(ports) for name, _, ports in tested if name}

    @property
    def is_serving(self) -> bool:
        """Whether its server runs; the attribute alone may be stale."""
        return self.state == SERVING and is_answered(
            self.member.address, self.port, _CONNECT_TIMEOUT
        )

    @property
    def port(self) -> int:
        """Its replication port."""
        return self.member.port or next(iter(self.ports), PORT)


class Candidate:
    """The local node's part in the bootstrap election."""

    def __init__(self, call: Call, members: list[Member]) -> None:
        self._call = call
        self._members = members
        self._board = Board(call, "galera")
        self._details = Board(call, "galera_details", suffix="details")

    @property
    def local_member(self) -> Member:
        """The local node's entry. Raises BadArguments if it is not a member."""
        return this_member(self._members, self._call)

    @property
    def published_state(self) -> str:
        """The state that this node published last; empty if it is stopped."""
        return self._board.told

    def publish(self, word: str) -> None:
        """Publish this node's state or position. Raises Failed."""
        if word == SERVING and (word != self.published_state or self._call.is_probe):
            set_promotion_score(SCORE)
        self._board.tell(word)

    @property
    def details(self) -> dict[str, str]:
        """The details that this node published last."""
        return _parse_details(self._details.told)

    def publish_details(self, **changes: str | None) -> None:
        """Change this node's details; None removes one. Raises Failed."""
        fields = sorted((self.details | changes).items())
        text = ";".join(f"{k}={value}" for k, value in fields if value is not None)
        if text:
            self._details.tell(text)

    def withdraw(self) -> None:
        """Delete this node's state and promotion score."""
        try:
            clear_promotion_score()
        except Failed as error:  # The cluster clears a lost node's attributes.
            log_warning(str(error))
        self._board.withdraw()
        self._details.withdraw()

    def has_cluster(self) -> bool:
        """Return whether a primary component exists that this node can join."""
        return self._is_served(self._read())

    def serving_peers(self) -> list[Report]:
        """Return the other members that say that they serve."""
        return self._serving(self._read())

    def successors(self) -> list[str]:
        """Return the other members whose servers could take this one's clients."""
        peers = self.serving_peers()
        return [e.member.name for e in peers if not e.has_fault and e.is_serving]

    def explain_lost_majority(self) -> Outage:
        """Describe a server outside the primary component. Raises Failed.

        The outage is certain only if Galera will not end it, and a stop would help: the
        clients could use another member, or a new election could succeed.
        """
        reports = self._read()
        if self._serving(reports):
            return Outage(LOST_MAJORITY, is_certain=True)
        others = [e for e in self._members if e.name != self.local_member.name]
        if missing := ", ".join(e.name for e in others if e.name not in reports):
            return Outage(
                f"{LOST_MAJORITY}; waiting for {missing}. If {missing} will not return,"
                f" remove {missing} from parameter `members`; data that only {missing}"
                " had is then lost"
            )
        peers = [reports[each.name] for each in others]
        if all(each.state == NON_PRIMARY for each in peers):
            cut_off = [
                f"{each.member.name} on TCP port {each.port}"
                for each in peers
                if unreachable_ports(each.member, [each.port])
            ]
            # Galera restores the component only once they all meet again, but a
            # majority can serve after an election.
            if 2 * len(cut_off) >= len(self._members):
                return Outage(f"{LOST_MAJORITY}; it cannot reach {', '.join(cut_off)}")
        return Outage(LOST_MAJORITY, is_certain=True)

    def cluster_history(self) -> str:
        """Return the history of the running cluster, or else that of the local data."""
        history = _cluster_of(self.serving_peers())[1]
        return format_history(history) or self.details.get("history", "")

    def join_refusal(self) -> str:
        """Return why the local data must not join the running cluster; else ""."""
        return _refusal(self._local_report, self.serving_peers())

    @property
    def cluster_name(self) -> str:
        """The `wsrep_cluster_name` of the local server's start; empty if unknown."""
        return self._local_report.cluster_name

    def name_mismatch(self, name: str) -> str:
        """Return why the running members would reject this cluster name; else ""."""
        names = {each.cluster_name for each in self.serving_peers()} - {""}
        if not names or name in names:
            return ""
        return (
            f"`wsrep_cluster_name` is `{name}` here, but the running members have"
            f" `{min(names)}`; {RENAME_STEP}"
        )

    def test_transfer_ports(self) -> None:
        """Publish which of the ports that waiting members need are blocked from here.

        Raises Failed.
        """
        results = [
            f"{name}:{format_ports(unreachable_ports(each.member, each.needs))}"
            for name, each in self._read().items()
            if each.needs and name != self.local_member.name
        ]
        self.publish_details(blocked="/".join(results) or None)

    def await_port_test(self) -> None:
        """Give the serving members time to test the ports that this node needs."""
        local = self._local_report
        end = time.monotonic() + min(_PORT_TEST_WAIT, self._call.remaining() / 2)
        while local.needs and time.monotonic() < end:
            testers = [each for each in self.serving_peers() if each.uuid]
            if all(local.member.name in each.blocked for each in testers):
                return
            time.sleep(0.5)

    def donors(self) -> str:
        """Return the value of `wsrep_sst_donor` for a join."""
        return choose_donors(self.local_member.name, self.serving_peers())

    def describe_blocked_joiner(self) -> str:
        """Name a member whose port for a full transfer is blocked from here, if any."""
        for name, each in self._read().items():
            is_joiner = each.state in (EMPTY, PARTIAL) or each.position is not None
            if is_joiner and (ports := unreachable_ports(each.member, each.ports[2:])):
                return f"a firewall blocks TCP port {format_ports(ports)} of {name}"
        return ""

    def update_scores(self, obstacle: str = "", *, is_new: bool = False) -> str:
        """Score the node that may be promoted; return why this one must wait.

        `obstacle` is a local reason not to join a running cluster. `is_new`: the
        instance has just started, so the others may be about to report.
        """
        self.publish_details(waits="" if obstacle else None)
        reports = self._read()
        if self._is_served(reports):
            why = _refusal(self._local_report, self._serving(reports)) or obstacle
            if why:
                clear_promotion_score()
            else:
                set_promotion_score(SCORE)
            return why
        result = self._elect(reports)
        if result.node:
            set_promotion_score(SCORE, node=result.node)
        if result.node == self.local_member.name:
            return ""
        clear_promotion_score()
        why = _describe_election(result, self._serving(reports))
        return IN_PROGRESS + why if is_new or result.node else why

    def claim_bootstrap(self) -> str:
        """Make sure that only this node bootstraps the cluster. Raises Failed.

        Returns the history of the new cluster.
        """
        local, previous = self.local_member.name, self.published_state
        reports = self._read()
        result = self._elect(reports)
        if result.node != local:
            raise Failed(
                "this node was not elected to bootstrap Galera;"
                f" {_describe_election(result, self._serving(reports))}"
            )
        self.publish(BOOTSTRAPPING)
        # Attribute updates are totally ordered, so the second of two claimants sees the
        # first.
        while (seen := self._board.read()).get(local) != BOOTSTRAPPING:
            if not self._call.remaining(reserve=2.0):
                raise Failed(
                    "timed out announcing that this node will bootstrap Galera"
                )
            time.sleep(0.05)
        claimants = [name for name, word in seen.items() if word == BOOTSTRAPPING]
        if claimants != [local] or self.has_cluster():
            self.publish(previous)
            raise Failed("another node is bootstrapping Galera at the same time")
        log_info(f"this node is bootstrapping the Galera cluster: {result.why}")
        return format_history(_history_after_bootstrap(reports[local], reports))

    def score_waiting_members(self) -> None:
        """Score the waiting members, so they join before their next monitor."""
        for name, report in self._read().items():
            if not report.is_waiting and not _refusal(report, [self._local_report]):
                set_promotion_score(SCORE, node=name)

    @property
    def _local_report(self) -> Report:
        return Report(self.local_member, self.published_state, self._details.told)

    def _read(self) -> dict[str, Report]:
        """Return the reports by node. Details are published first, and so read last."""
        states, details = self._board.read(), self._details.read()
        return {
            each.name: Report(each, states[each.name], details.get(each.name, ""))
            for each in self._members
            if each.name in states
        }

    def _serving(self, reports: "Mapping[str, Report]") -> list[Report]:
        local = self.local_member.name
        return [
            e for name, e in reports.items() if name != local and e.state == SERVING
        ]

    def _is_served(self, reports: "Mapping[str, Report]") -> bool:
        return any(each.is_serving for each in self._serving(reports))

    def _elect(self, reports: "Mapping[str, Report]") -> ElectionResult:
        """Choose the newest data, unless another member's has diverged from it."""
        states = {name: each.state for name, each in reports.items()}
        result = choose_bootstrap_node([each.name for each in self._members], states)
        chosen = reports.get(result.node)
        is_new = chosen is not None and chosen.state == EMPTY
        if is_new and (why := Memory(self._call).missing_data()):
            return ElectionResult("", why)
        if chosen is None or chosen.position is None:
            return result
        if chosen.position.note != "last" and (why := self._lost_data(reports)):
            return ElectionResult("", why)
        uuid, history = chosen.position.uuid, _history_after_bootstrap(chosen, reports)
        for each in reports.values():
            if why := _divergence(each, uuid, history):
                why = f"{result.node} has the highest seqno, but {why}; {KEEP_ONE}"
                return ElectionResult("", why)
        return result

    def _lost_data(self, reports: "Mapping[str, Report]") -> str:
        """Name the members whose data is gone, and may have had the last commits."""
        empty = [name for name, each in reports.items() if each.state == EMPTY]
        memory = Memory(self._call)
        places = memory.data_locations() if empty else []
        if not (lost := [e for e in places if e.partition(":")[0] in empty]):
            return ""
        return (
            f"the data in {', '.join(lost)} is missing, and may have had the last"
            " commits; mount or restore it, or give them up with:"
            f" {memory.forget_command}"
        )


def choose_donors(joiner: str, serving: "Sequence[Report]") -> str:
    """Return `wsrep_sst_donor` with the writer last: a donor may commit nothing.

    Without commits, the writer is assumed to be the first member. Only a blocked port
    excludes a donor; the final comma lets Galera choose one that is not listed.
    """
    likely_writers = sorted(serving, key=lambda each: not each.is_writer)
    names = [each.member.name for each in reversed(likely_writers)]
    tests = _port_tests(joiner, serving)
    if any(tests.values()):
        return ",".join(each for each in names if tests.get(each) == [])
    return "".join(f"{each}," for each in names)


def format_ports(ports: "Sequence[int]") -> str:
    """Format a list of ports for the details."""
    return ",".join(map(str, ports))


def _parse_ports(text: str) -> list[int]:
    return [int(each) for each in text.split(",") if each.isdecimal()]


def _decode(text: str) -> str:
    try:
        return bytes.fromhex(text).decode()
    except ValueError:
        return ""


def _parse_details(text: str) -> dict[str, str]:
    fields = (each.partition("=") for each in text.split(";"))
    return {name: value for name, _, value in fields if name}


def _cluster_of(serving: "Sequence[Report]") -> tuple[str, list[Bootstrap]]:
    """Return the UUID and history of the running cluster, as far as they are known."""
    uuid = next((each.uuid for each in serving if each.uuid), "")
    return uuid, max((each.history or [] for each in serving), key=len, default=[])


def _divergence(report: Report, uuid: str, history: "Sequence[Bootstrap]") -> str:
    if report.position is None:
        return ""
    name, own = report.member.name, report.history
    return describe_divergence(name, report.position, own, uuid=uuid, history=history)


def _refusal(joiner: Report, serving: "Sequence[Report]") -> str:
    name = joiner.member.name
    why = _divergence(joiner, *_cluster_of(serving))
    if joiner.state == STANDALONE:
        why = f"{name} has databases of a standalone server"
    if not why:
        return _blocked_transfer(joiner, serving)
    return (
        f"{why}; it does not join, because that could lose commits. Stop its instance,"
        " save what is needed, and empty its data directory"
    )


def _port_tests(name: str, serving: "Sequence[Report]") -> dict[str, list[int]]:
    """Return the blocked ports of `name`, by the members that have tested them."""
    return {e.member.name: e.blocked[name] for e in serving if name in e.blocked}


def _blocked_transfer(joiner: Report, serving: "Sequence[Report]") -> str:
    """Return why no donor could send the state; an attempt would block its commits."""
    name = joiner.member.name
    tests = _port_tests(name, serving)
    if not joiner.needs or not tests or not all(tests.values()):
        return ""
    ports = format_ports(sorted({port for each in tests.values() for port in each}))
    return (
        f"{name} needs a state transfer, but its TCP port {ports} cannot be reached"
        f" from {', '.join(tests)}. Open it in the firewall; {name} then joins"
    )


def _history_after_bootstrap(
    chosen: Report, reports: "Mapping[str, Report]"
) -> list[Bootstrap]:
    """Return the history that the cluster has once `chosen` has bootstrapped it."""
    if chosen.position is None:
        return []
    history = chosen.history
    if history is None:  # A backup, or an older agent: take that of the newest data.
        known = [e for e in reports.values() if e.position and e.history is not None]
        newest = max(known, key=_seqno, default=chosen)
        history = newest.history or []
    position = chosen.position
    new = Bootstrap(os.urandom(3).hex(), position.uuid, position.seqno, reports)
    return extend(history, new)


def _seqno(report: Report) -> int:
    return report.position.seqno if report.position else -1


def _describe_election(result: ElectionResult, serving: "Sequence[Report]") -> str:
    """Explain a wait; `serving` are the members that say so, but do not respond."""
    if result.node:
        return f"{result.node} will bootstrap: {result.why}"
    if not serving:
        return result.why
    # Not `why`, which advises a bootstrap without them.
    places = ", ".join(f"{e.member.name} on TCP port {e.port}" for e in serving)
    return (
        f"it cannot reach the members that report a running server: {places}; unless"
        " they have just failed, open that port in the firewalls, and check the"
        " addresses in parameter `members`"
    )
