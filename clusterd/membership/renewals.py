"""Send this node's lease renewals on time, and collect their acknowledgements."""

from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.membership.heartbeat import Refusal, Renew, RenewAck, Saved
from clusterd.model.helper import Helper
from clusterd.model.lineage import Lineage
from clusterd.model.membership import WatchdogCaveat
from clusterd.model.names import NodeName
from clusterd.model.tiebreaker import TiebreakerReport

MAX_TRACKED_RENEWALS = 100
"""Recent renewals whose acknowledgements are accepted; far more than one lease."""

LEADER_LEAD = 0.002
"""Seconds by which the leader shortens its interval, to be ahead of its followers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """This node's identity; `instance` is unique to each daemon start."""

    name: NodeName
    raft_id: int
    instance: str
    version: str


class Renewals:
    """The sending side of the heartbeats, for full members and remote members.

    The public attributes are reported in each renewal; see `Renew`.
    """

    def __init__(self, identity: Identity, heartbeat: float, now: float) -> None:
        """`heartbeat` is the interval in seconds."""
        self._identity = identity
        self._heartbeat = heartbeat
        self._next_at = now
        self._sequence = 0
        self._sent: dict[int, float] = {}
        """The send times of recent renewals by sequence number."""
        self._session = 0
        self._acked: dict[NodeName, float] = {}
        self.boot = ""
        self.forfeited = 0
        self.released = 0
        self.has_filter = False
        self.watchdog = 0.0
        self.watchdog_caveat: WatchdogCaveat | None = None
        self.saved: Saved | None = None
        self.lineage: Lineage | None = None
        self.write_time = 0.0
        self.idle_voters: tuple[int, ...] = ()
        self.idle_peers: tuple[NodeName, ...] = ()
        self.stalled: tuple[NodeName, ...] = ()
        self.has_stale_view = False
        self.tiebreaker: TiebreakerReport | None = None
        self.evicted: tuple[NodeName, ...] = ()
        self._is_exiting = False
        self.has_stopped_unleased = False
        self.overdue: frozenset[Helper] = frozenset()

    def set_overdue(self, helper: Helper, *, is_overdue: bool) -> None:
        """Add a helper to `overdue`, or remove it."""
        if is_overdue != (helper in self.overdue):
            self.overdue ^= {helper}

    @property
    def version(self) -> str:
        """The version of the program on this node."""
        return self._identity.version

    @property
    def session(self) -> int:
        """This node's session according to its own state; 0 if it is not a member."""
        return self._session

    @property
    def acked(self) -> Mapping[NodeName, float]:
        """Per voter the sending time of the newest acknowledged renewal."""
        return self._acked

    def deadline(self) -> float | None:
        """Return when the next renewals are due; None until the boot ID is known."""
        return self._next_at if self.boot else None

    def lead_round(self) -> None:
        """As leader, send the next renewals slightly early; see `join_round`."""
        self._next_at -= LEADER_LEAD

    def join_round(self, now: float) -> bool:
        """Make the renewals due now, unless the last ones are recent; tell if so.

        A follower calls this when the leader's renewal arrives, so that its own renewal
        and its acknowledgement share a wakeup and a message. Early renewals are safe.
        """
        if not self.boot or self._next_at - now > self._heartbeat / 2:
            return False
        self._next_at = now
        return True

    def _set_session(self, session: int) -> None:
        if session != self._session:
            self._session = session
            self._acked = {}  # Acknowledgements do not carry over to a new session.

    def announce_exit(self, now: float) -> None:
        """Tell the peers at once that the silence which follows is planned."""
        self._is_exiting, self._next_at = True, now

    def _begin_round(self, now: float) -> bool:
        """Advance the schedule and the sequence number if a renewal is due."""
        if not self.boot or now < self._next_at:
            return False
        self._next_at += self._heartbeat
        if self._next_at <= now:  # After a stall, skip the missed renewals.
            self._next_at = now + self._heartbeat
        self._sequence += 1
        self._sent[self._sequence] = now
        self._sent.pop(self._sequence - MAX_TRACKED_RENEWALS, None)
        return True

    def _renewal(
        self,
        now: float,
        heard: Mapping[NodeName, float],
        refusals: tuple[Refusal, ...],
        *,
        covers_remotes: bool = False,
    ) -> Renew:
        return Renew(
            sender=self._identity.name,
            session=self._session,
            sequence=self._sequence,
            sent_at=now,
            boot=self.boot,
            instance=self._identity.instance,
            heard=heard,
            refusals=refusals,
            forfeited=self.forfeited,
            released=self.released,
            has_filter=self.has_filter,
            watchdog=self.watchdog,
            watchdog_caveat=self.watchdog_caveat,
            version=self._identity.version,
            saved=self.saved,
            raft_id=self._identity.raft_id,
            covers_remotes=covers_remotes,
            stalled=self.stalled,
            has_stale_view=self.has_stale_view,
            overdue=self.overdue,
            lineage=self.lineage,
            write_time=self.write_time,
            idle_voters=self.idle_voters,
            idle_peers=self.idle_peers,
            tiebreaker=self.tiebreaker,
            evicted=self.evicted,
            has_stopped_unleased=self.has_stopped_unleased,
            is_exiting=self._is_exiting,
        )

    def _answers_own_renewal(self, ack: RenewAck) -> bool:
        """Reject an acknowledgement from before a reboot: the clock's origin moved."""
        return self._sent.get(ack.sequence) == ack.sent_at

    def _record_ack(self, ack: RenewAck) -> None:
        if not ack.granted or ack.session != self._session:
            return
        newest = max(self._acked.get(ack.sender, ack.sent_at), ack.sent_at)
        self._acked[ack.sender] = newest
