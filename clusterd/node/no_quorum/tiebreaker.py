"""Prepare, test, monitor and claim the tie-breaker of two nodes.

See docs/decisions/node-tiebreaker.md. This module decides which call of the agent is
due; `no_quorum.pair` acts on a claim.
"""

from collections.abc import Iterator
from dataclasses import replace
from enum import Enum
from typing import TypeAlias
from zlib import crc32

from clusterd.coordinator.membership import Context
from clusterd.model.agent import AgentName
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName
from clusterd.model.note import Level, Note
from clusterd.model.pair import pair_members
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.model.tiebreaker import (
    DEFAULT_AGENT,
    TiebreakerReport,
    TiebreakerRound,
)
from clusterd.node.effects import CallTiebreaker
from clusterd.node.inputs import TiebreakerAnswered
from clusterd.node.settings import NodeSettings
from clusterd.state.command import SetTiebreaker
from clusterd.state.held_resources import leased_resources
from clusterd.state.node_priority import preferred_survivor
from clusterd.state.pair import partner_of
from clusterd.state.replicated import Replicated

CALL_TIMEOUT = 10.0
MONITOR_INTERVAL = 10.0
"""Seconds from the end of a call to its repetition, except for a claim."""
FIRST_CLAIM, SECOND_CLAIM = 1 / 3, 2 / 3
"""The silence, as a fraction of the lease, after which each of the nodes claims."""
CLAIM_RETRY = 1.0
VANISHED_FOR = 300.0
REPROPOSE_INTERVAL = 1.0
_CLAIMED = ExitCode.PROMOTED.value
_MISSING = ExitCode.NOT_RUNNING.value

TiebreakerOutput: TypeAlias = CallTiebreaker | SetTiebreaker | Note


class Call(Enum):
    """The calls of the agent, with their action and ballot."""

    PREPARE = ("prepare", "")
    TEST = ("claim", "test")
    MONITOR = ("monitor", "takeover")
    CLAIM = ("claim", "takeover")


class Tiebreaker:
    """This node's use of the tie-breaker."""

    def __init__(self, settings: NodeSettings) -> None:
        self._name, self._raft_id = settings.name, settings.raft_id
        self._nonce = f"{crc32(settings.instance.encode()):x}"
        self._serial = 0
        self._running: dict[int, tuple[Call, TiebreakerRound]] = {}
        self._due: dict[tuple[Call, str], float] = {}
        """The earliest time of each call for a round; for `prepare`, for a location."""
        self._proposed_at = float("-inf")
        self.report: TiebreakerReport | None = None
        self.won = self.lost = ""
        """The tokens of the latest rounds that this node has won and lost."""
        self.found = ""
        """The latest round that a monitor has found in the storage."""
        self._doubted = ""
        self._untested_since: float | None = None
        self._vanished: dict[str, float] = {}
        """When the latest rounds that had passed their test were found missing."""

    def status_report(self, now: float) -> TiebreakerReport | None:
        """Return `report`, with a fault that outlasts the replacement of a round."""
        recent = sum(now - at < VANISHED_FOR for at in self._vanished.values())
        if self.report is None or recent < 2:
            return self.report
        fault = "its rounds keep disappearing; another cluster may be deleting them"
        return replace(self.report, fault=self.report.fault or fault)

    def untested_for(self, now: float) -> float:
        """Return for how many seconds two online nodes have had no armed round."""
        return 0.0 if self._untested_since is None else now - self._untested_since

    def maintain(
        self, context: Context, *, has_quorum: bool, is_coordinator: bool
    ) -> Iterator[TiebreakerOutput]:
        """Check the current round; as coordinator, also create, arm or retire it."""
        current, wanted = context.state.tiebreaker, _wanted_round(context.state)
        token = current.token if current else ""
        is_whole = all(
            e.state is MemberState.ONLINE for e in context.state.full_members
        )
        if not (wanted and is_whole) or (current and current.is_armed):
            self._untested_since = None
        elif self._untested_since is None:
            self._untested_since = context.now
        if current is None and not (wanted and is_coordinator):
            self.report = None
            return
        if self.report is None or self.report.token != token:
            self.report = TiebreakerReport(token=token)
        if current is None:
            assert wanted is not None
            token = f"{context.state.index:x}-{self._nonce}-{self._serial:x}"
            yield from self._call(Call.PREPARE, replace(wanted, token=token), context)
            return
        # Without quorum the round may be outdated, and nobody could act on a result.
        if has_quorum and len(current.voters) == 2 and self._raft_id in current.voters:
            is_tested = self.report.has_won_test is not None
            call = Call.MONITOR if is_tested else Call.TEST
            yield from self._call(call, current, context)
        if is_coordinator and context.now >= self._proposed_at + REPROPOSE_INTERVAL:
            following = self._following(current, wanted, context)
            if following != current:
                self._proposed_at = context.now
                yield SetTiebreaker(round=following, replaces=token)

    def claim(
        self, armed: TiebreakerRound, silence: float, context: Context
    ) -> Iterator[TiebreakerOutput]:
        """Claim an armed round if the partner has been silent for long enough."""
        is_open = armed.token not in (self.won, self.lost)
        if (
            is_open
            and self._raft_id in armed.voters
            and _is_claim_due(silence, context)
        ):
            yield from self._call(Call.CLAIM, armed, context)

    def find_round(self, context: Context) -> Iterator[TiebreakerOutput]:
        """Check whether the current round still exists; `found` has the result."""
        if (current := context.state.tiebreaker) is not None:
            yield from self._call(Call.MONITOR, current, context)

    def replace_unless_found(self, current: TiebreakerRound | None) -> None:
        """Have a new round made, which destroys one that the partner may have."""
        if current is not None and current.token != self.found:
            self._doubted = current.token

    def on_answer(
        self, answer: TiebreakerAnswered, context: Context
    ) -> Iterator[TiebreakerOutput]:
        """Process the result of a call."""
        call, used = self._running.pop(answer.correlation_id)
        status = answer.status
        is_decided = status == 0 or (status == _CLAIMED and call is not Call.PREPARE)
        fault = "" if is_decided else answer.reason
        if call is Call.CLAIM and status == _MISSING:
            fault = (
                "its round is gone, so the other node has probably continued alone, or"
                " the storage is not mounted"
            )
        if not is_decided or call is not Call.TEST:
            pause = CLAIM_RETRY if call is Call.CLAIM else MONITOR_INTERVAL
            self._due[_key(call, used)] = context.now + pause
        if call is Call.PREPARE and is_decided:
            self._proposed_at = float("-inf")
            yield SetTiebreaker(round=used)
        if call is Call.MONITOR and is_decided:
            self.found = used.token
        if call is Call.CLAIM and is_decided:
            yield self._record_claim(used, has_won=status == 0)
        old = self.report
        if old is None or old.token != ("" if call is Call.PREPARE else used.token):
            return
        if fault and fault != old.fault:
            text = f"the tie-breaker {used.location} is not usable: {fault}"
            yield Note(name="tiebreaker-failed", level=Level.WARNING, text=text)
        if call is Call.MONITOR and status == _MISSING and used.is_armed:
            latest = [*self._vanished.items(), (used.token, context.now)]
            self._vanished = dict([*dict(latest).items()][-2:])
        is_claimed = call in (Call.CLAIM, Call.MONITOR) and status == _CLAIMED
        is_gone = status == _MISSING and context.node == context.state.coordinator
        self.report = replace(
            old,
            has_won_test=(status == 0)
            if call is Call.TEST and is_decided
            else old.has_won_test,
            is_used_up=old.is_used_up
            or is_claimed
            or used.token == self.won
            or (is_gone and not used.is_armed),
            fault=fault,
        )

    def _record_claim(self, used: TiebreakerRound, *, has_won: bool) -> Note:
        if has_won:
            self.won = used.token
            text = "the other node is silent; this node has claimed the tie-breaker"
        else:
            self.lost = used.token
            text = "the other node has claimed the tie-breaker first"
        return Note(name="tiebreaker", level=Level.WARNING, text=text)

    def _following(
        self, current: TiebreakerRound, wanted: TiebreakerRound | None, context: Context
    ) -> TiebreakerRound | None:
        """Return what should replace the current round; that itself for no change."""
        if current.token == self._doubted:
            return None
        if wanted is not None and len(wanted.voters) == 1 and current.token == self.won:
            return current  # The loser has yet to find out that it is claimed.
        if wanted != replace(current, token="", is_armed=False):
            if wanted is not None:  # These voters may have had a round just before.
                self._due.pop(_key(Call.PREPARE, wanted), None)
            return None
        partner = partner_of(context.state, context.node)
        if partner is None:
            return current
        peer = context.membership.peers.get(partner.name)
        if context.now - peer.heard_at > context.timing.lease * FIRST_CLAIM:
            return current  # A change that cannot be committed would block a takeover.
        theirs = peer.tiebreaker
        reports = [e for e in (self.report, theirs) if e and e.token == current.token]
        if any(each.is_used_up for each in reports):
            if current.is_armed:  # Replace it at once.
                self._due.pop(_key(Call.PREPARE, current), None)
            return None
        faults = sum(bool(each.fault) for each in reports)
        if current.is_armed:
            # If nobody can claim it, it would only end the survivor's lease.
            return None if faults == 2 else current
        is_exclusive = {each.has_won_test for each in reports} == {True, False}
        is_pair = context.voters == (frozenset(current.voters),)
        return replace(current, is_armed=is_exclusive and is_pair and not faults)

    def _call(
        self, call: Call, used: TiebreakerRound, context: Context
    ) -> Iterator[CallTiebreaker]:
        if context.now < self._due.get(_key(call, used), 0.0) or any(
            _key(*each) == _key(call, used) for each in self._running.values()
        ):
            return
        self._due = {k: at for k, at in self._due.items() if at > context.now}
        self._serial += 1
        self._running[self._serial] = (call, used)
        action, ballot = call.value
        slot = 1 + sum(each < self._raft_id for each in used.voters)
        operation = Operation(
            operation_id="",
            node=self._name,
            session=0,
            instance=InstanceName("tiebreaker"),
            operation=action,
            timeout=CALL_TIMEOUT,
            agent=used.agent,
            params={
                "location": used.location,
                "cluster": context.state.cluster,
                "round": used.token,
                "node_id": str(self._raft_id),
                "slot": str(slot),
                **({"cluster_id": used.cluster_id} if used.cluster_id else {}),
                **({"ballot": ballot} if ballot else {}),
            },
        )
        yield CallTiebreaker(correlation_id=self._serial, call=operation)


def _key(call: Call, used: TiebreakerRound) -> tuple[Call, str]:
    if call is Call.PREPARE:
        return call, f"{used.agent} {used.location} {used.voters} {used.cluster_id}"
    return call, used.token


def _wanted_round(state: Replicated) -> TiebreakerRound | None:
    """Return a round for the present configuration and voters, without a token.

    A sole voter needs none, but its `prepare` destroys the round that the other knows.
    """
    properties = state.configuration.properties
    members = pair_members(state.full_members) or state.full_members
    voters = sorted(each.raft_id for each in members if each.has_vote)
    if not properties.tiebreaker or len(voters) > 2 or state.awaits_confirmation:
        return None  # Before the confirmation, the old cluster may be using it.
    return TiebreakerRound(
        token="",
        agent=str(AgentName.parse(properties.tiebreaker_agent or DEFAULT_AGENT)),
        location=properties.tiebreaker,
        voters=tuple(voters),
        cluster_id=state.unique_id,
    )


def _is_claim_due(silence: float, context: Context) -> bool:
    """Give the node with more to lose a head start, and time before its lease ends."""
    state, lease = context.state, context.timing.lease
    if silence <= lease * FIRST_CLAIM:
        return False
    if preferred_survivor(state) == context.node:
        return True
    is_idle = not leased_resources(state, context.node)
    return silence > (context.timing.evicts_after if is_idle else lease * SECOND_CLAIM)
