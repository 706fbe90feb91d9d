"""Track each peer's last heartbeat and the status it reported, to detect failures."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from clusterd.membership.contact import ContactClock
from clusterd.membership.heartbeat import Refusal, Renew, Saved
from clusterd.model.helper import Helper
from clusterd.model.membership import WatchdogCaveat
from clusterd.model.names import NodeName
from clusterd.model.tiebreaker import TiebreakerReport


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoteReport:
    """A voter's report on the remote members, received at `at`; see `Renew`."""

    at: float
    heard: Mapping[NodeName, float]
    refusals: Mapping[NodeName, Refusal]


@dataclass(slots=True)
class Peer:
    """The last known state of another member. Times are on this node's clock."""

    heard_at: float
    """When its last renewal arrived; this node's start if none has."""
    ever_heard: bool = False
    contact_at: float = 0.0
    """The reading of the contact clock at `heard_at`."""
    newest: tuple[str, int] = ("", 0)
    """The daemon instance and sequence number of the renewal that gave this state."""
    expected_since: float | None = None
    """When this node began to wait for the renewals of a remote member."""
    heard_since: float = 0.0
    """When the current uninterrupted series of renewals began."""
    acked_at: float = 0.0
    """When this node last acknowledged one of its renewals (or started)."""
    boot: str = ""
    forfeited: int = 0
    released: int = 0
    session: int = 0
    version: str = ""
    has_filter: bool = False
    watchdog: float = 0.0
    watchdog_caveat: WatchdogCaveat | None = None
    heard: Mapping[NodeName, float] = field(default_factory=dict)
    refusals: tuple[Refusal, ...] = ()
    saved: Saved | None = None
    """The furthest durable Raft position it has reported."""
    raft_id: int = 0
    """The Raft ID it reports."""
    remote_report: RemoteReport | None = None
    overdue: frozenset[Helper] = frozenset()
    stalled: tuple[NodeName, ...] = ()
    write_time: float = 0.0
    idle_voters: tuple[int, ...] = ()
    idle_peers: tuple[NodeName, ...] = ()
    tiebreaker: TiebreakerReport | None = None
    evicted: tuple[NodeName, ...] = ()
    has_stopped_unleased: bool = False
    is_exiting: bool = False
    takeovers: int = 0
    """How many takeovers its log has had."""
    stale_since: float | None = None
    """Since when every renewal of a remote member has reported a stale view."""

    @property
    def stale_for(self) -> float:
        """The seconds from the first to the last of those renewals."""
        return 0.0 if self.stale_since is None else self.heard_at - self.stale_since

    def check_rollback(self, saved: Saved | None) -> Saved | None:
        """Record a reported position; return the previous one if this is a rollback."""
        if saved is None:
            return None
        if self.saved is not None and saved.is_older_than(self.saved):
            return self.saved
        self.saved = saved
        return None


class Peers:
    """The state of all other members; `start` is this node's start time."""

    def __init__(self, start: float, gap: float) -> None:
        """Treat a silence over `gap` seconds as the end of a series of renewals."""
        self._start = start
        self.gap = gap
        self._peers: dict[NodeName, Peer] = {}
        self.contact = ContactClock(start)

    def get(self, name: NodeName) -> Peer:
        """Return the state of a peer, creating an empty one if needed."""
        if name not in self._peers:
            self._peers[name] = Peer(heard_at=self._start, acked_at=self._start)
        return self._peers[name]

    def record_renewal(self, renew: Renew, now: float) -> Peer:
        """Update a full member's state from its renewal, unless a newer one came first.

        Renewals overtake each other on redundant links, and as datagrams.
        """
        peer = self.get(renew.sender)
        peer.contact_at = self.contact.read(now)
        instance, sequence = peer.newest
        if renew.instance == instance and renew.sequence < sequence:
            _record_arrival(peer, now, self.gap)
            return peer
        peer.newest = renew.instance, renew.sequence
        self.record_own_status(renew, now, self.gap)
        peer.heard = renew.heard
        peer.refusals = renew.refusals
        peer.stalled = renew.stalled
        peer.write_time = renew.write_time
        peer.idle_voters, peer.idle_peers = renew.idle_voters, renew.idle_peers
        peer.tiebreaker = renew.tiebreaker
        peer.evicted = renew.evicted
        peer.has_stopped_unleased = renew.has_stopped_unleased
        peer.is_exiting = renew.is_exiting
        if renew.lineage is not None:  # A crash can undo a takeover.
            known = renew.lineage.takeovers
            peer.takeovers = known[-1].number if known else 0
        if renew.covers_remotes:
            refusals = {each.node: each for each in renew.refusals}
            report = RemoteReport(at=now, heard=renew.heard, refusals=refusals)
            peer.remote_report = report
        return peer

    def record_own_status(self, renew: Renew, now: float, gap: float) -> Peer:
        """Record only what the sender says about itself; `gap` is its loss timeout."""
        peer = self.get(renew.sender)
        _record_arrival(peer, now, gap)
        if not renew.has_stale_view:
            peer.stale_since = None
        elif peer.stale_since is None:
            peer.stale_since = now
        peer.boot = renew.boot
        peer.forfeited = renew.forfeited
        peer.released = renew.released
        peer.session = renew.session
        peer.version = renew.version
        peer.has_filter = renew.has_filter
        peer.watchdog = renew.watchdog
        peer.watchdog_caveat = renew.watchdog_caveat
        peer.raft_id = renew.raft_id
        peer.overdue = renew.overdue
        return peer

    def reset_if_replaced(self, name: NodeName, raft_id: int) -> None:
        """Discard the state if it came from an earlier member of the same name."""
        if self.get(name).raft_id not in (0, raft_id):
            del self._peers[name]

    def mark_fenced(self, name: NodeName) -> None:
        """Treat a fenced node as never heard, so old heartbeats cannot readmit it."""
        peer = self.get(name)
        peer.ever_heard, peer.takeovers = False, 0

    def ages(self, names: Iterable[NodeName], now: float) -> dict[NodeName, float]:
        """Return for how long each of `names` has been silent (seconds)."""
        return {name: now - self.get(name).heard_at for name in names}

    def silence(self, name: NodeName, now: float) -> float:
        """Return the part of a full member's silence in which a majority was heard."""
        return self.contact.read(now) - self.get(name).contact_at

    def silence_seen_by(
        self, observer: NodeName, subject: NodeName, now: float
    ) -> float | None:
        """Return how long `observer` had missed `subject` in its last report.

        Returns None if there is no report newer than the gap. The time since the report
        is not added: the observer may have heard the subject meanwhile, and an isolated
        node would otherwise conclude that everyone is silent.
        """
        peer = self.get(observer)
        if not peer.ever_heard or now - peer.heard_at > self.gap:
            return None
        return peer.heard.get(subject)

    def refusal_by(
        self, observer: NodeName, subject: NodeName, index: int
    ) -> float | None:
        """Return the latest time at which `observer` can have acknowledged `subject`.

        The time is on this node's clock. Returns None until the observer reports a
        refusal for the eviction at `index`.
        """
        peer = self.get(observer)
        for refusal in peer.refusals:
            if refusal.node == subject and refusal.index == index:
                return peer.heard_at - refusal.ack_age
        return None


def _record_arrival(peer: Peer, now: float, gap: float) -> None:
    if not peer.ever_heard or now - peer.heard_at > gap:
        peer.heard_since, peer.stale_since = now, None
    peer.heard_at, peer.ever_heard = now, True
