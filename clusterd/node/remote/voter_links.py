"""A remote member's contact with the voters: lease renewals and the choice of a relay.

The member's view may list voters that were replaced long ago, so the lease does not
rest on that list. Each acknowledgement names the voter sets that its sender has
applied, and a majority must name the same. See `docs/explanation/remote-members.md`.
"""

import hashlib
import math
from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.membership.renewals import Identity, Renewals
from clusterd.model.names import NodeName
from clusterd.safety.lease import Voters, lease_base
from clusterd.safety.timing import REMOTE

MIN_RENEWAL_GAP = 0.1
"""Seconds between two renewals when one is sent early."""
RENEWAL_SLOT = 0.1
"""Renewals are sent at multiples of this many seconds of the wall clock.

A wakeup costs a voter more than a renewal, and members whose clocks agree now share
one. Nothing else depends on those clocks.
"""
_SLOT_TOLERANCE = 0.002
SILENT_HEARTBEATS = 1.5
"""A voter that has not answered for this many intervals cannot be the relay."""


@dataclass(frozen=True, slots=True)
class _Answer:
    """A voter's latest acknowledgement, and when it arrived."""

    ack: RenewAck
    at: float


class VoterLinks(Renewals):
    """Renews a remote member's lease with every voter, and chooses its `relay`."""

    def __init__(self, identity: Identity, heartbeat: float, now: float) -> None:
        """`heartbeat` is the interval in seconds."""
        super().__init__(identity, heartbeat, now)
        self._started_at = now
        self._sent_at = -math.inf
        self._ids: Mapping[NodeName, int] = {}
        self._answers: dict[NodeName, _Answer] = {}
        self._down: set[NodeName] = set()
        self._grants: dict[Voters, dict[NodeName, float]] = {}
        """`acked` of this session for each voter configuration that was named."""
        self._applied = (0, 0)
        """The highest applied index reported before each of the last two renewals."""
        self.voters: Voters = ()
        """The configuration in which `acked` gives the longest lease."""
        self.relay: NodeName | None = None
        self._relay_since = now
        """Since when there has been a relay without a break."""
        self._view_at = -math.inf
        """When the view was last known to be current."""
        self._led_since = math.inf
        """Since when some voter has named a leader in every round."""

    def set_view(
        self, voters: Mapping[NodeName, int], session: int, now: float
    ) -> None:
        """Set the voters to contact, with their IDs, and this node's session."""
        self._answers = {n: e for n, e in self._answers.items() if n in voters}
        for name, raft_id in self._ids.items():
            if voters.get(name) != raft_id:
                for grants in self._grants.values():
                    grants.pop(name, None)
        self._ids = voters
        if session != self.session:
            self._set_session(session)
            self._grants, self.voters = {}, ()
            self.renew_soon(now)

    def confirm_view(self, now: float) -> None:
        """Record that a view has arrived, or that the relay has no newer one."""
        self._view_at = now
        if self.has_stale_view:
            self.renew_soon(now)  # An admission may be waiting for this.

    @property
    def is_catching_up(self) -> bool:
        """Tell whether there is a relay again, but no view has come from it yet."""
        return self.relay is not None and self._view_at < self._relay_since

    def is_stalled(self, now: float) -> bool:
        """Tell whether the cluster has a leader, but this node gets no view."""
        return now - max(self._view_at, self._led_since) > REMOTE.loss

    def renew_soon(self, now: float) -> None:
        """Send the next renewal early, because there is news or a new connection."""
        soon = max(now, self._sent_at + MIN_RENEWAL_GAP)
        self._next_at = min(self._next_at, soon)

    def tick(self, now: float) -> Renew | None:
        """Return the renewal for all voters if one is due, and review the relay."""
        if not self._begin_round(now):
            return None
        self._sent_at = now
        acks = [each.ack for each in self._answering(now).values()]
        self._applied = (self._applied[1], max((e.applied for e in acks), default=0))
        has_leader = any(each.leader for each in acks)
        self._led_since = min(self._led_since, now) if has_leader else math.inf
        self.has_stale_view = now - self._view_at > REMOTE.loss
        self._choose_relay(now)
        return self._renewal(now, {}, ())

    def align_renewal(self, now: float, wall: float) -> None:
        """Move the next renewal forward to the start of its `RENEWAL_SLOT`."""
        offset = (wall + self._next_at - now) % RENEWAL_SLOT
        if _SLOT_TOLERANCE < offset < RENEWAL_SLOT - _SLOT_TOLERANCE:
            self._next_at -= offset

    def on_link_changed(self, voter: NodeName, now: float, *, is_up: bool) -> None:
        """React to an opened or broken connection before the heartbeats show it."""
        if is_up:
            # A returning voter must not cost an extra round from every member.
            if 2 * len(self._answering(now)) <= len(self._ids):
                self.renew_soon(now)
            return
        self._down.add(voter)
        if voter == self.relay:
            self._choose_relay(now)

    def receive(self, sender: NodeName, ack: RenewAck, now: float) -> bool:
        """Record an acknowledgement; return whether it is valid.

        The successor of a listed voter can be the relay, and so correct the list.
        """
        listed = self._ids.get(sender, math.inf)
        is_voter = ack.sender == sender and ack.raft_id >= listed
        if not is_voter or not self._answers_own_renewal(ack):
            return False
        self._answers[sender] = _Answer(ack, now)
        self._down.discard(sender)
        if ack.granted and (ack.session, ack.raft_id) == (self.session, listed):
            self._record_grant(ack)
        if self.relay is None or (sender == self.relay and not ack.leader):
            self._choose_relay(now)
        return True

    def leader(self) -> NodeName | None:
        """Return the Raft leader according to the relay; None without quorum."""
        answer = None if self.relay is None else self._answers.get(self.relay)
        return None if answer is None else NodeName(answer.ack.leader)

    def ages(self, now: float) -> dict[NodeName, float]:
        """Return for how many seconds each voter has been silent."""
        heard = {name: each.at for name, each in self._answers.items()}
        return {name: now - heard.get(name, self._started_at) for name in self._ids}

    def _record_grant(self, ack: RenewAck) -> None:
        self._acked = self._grants.setdefault(ack.voters, {})
        self._record_ack(ack)
        self.voters = max(self._grants, key=self._base)
        self._acked = self._grants[self.voters]

    def _base(self, voters: Voters) -> float:
        ids, grants = self._ids, self._grants[voters]
        base = lease_base(voters, {ids[n]: at for n, at in grants.items() if n in ids})
        return -math.inf if base is None else base

    def _answering(self, now: float) -> dict[NodeName, _Answer]:
        return {
            name: each
            for name, each in self._answers.items()
            if name not in self._down
            and now - each.at <= SILENT_HEARTBEATS * self._heartbeat
        }

    def _choose_relay(self, now: float) -> None:
        """Choose a voter that has a leader, preferably one whose log does not lag.

        Rendezvous hashing spreads the remote members evenly, and moves only those of a
        voter that fails or returns.
        """
        usable = {n: e.ack for n, e in self._answering(now).items() if e.ack.leader}

        def rank(name: NodeName) -> tuple[bool, bytes]:
            key = f"{self._identity.name} {name}".encode()
            is_current = usable[name].applied >= self._applied[0]
            return is_current, hashlib.sha256(key).digest()

        if self.relay is None:
            self._relay_since = now
        self.relay = max(usable, key=rank, default=None)
