"""What one voter knows of the other members: when heard, what they report."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from clusterd.membership.heartbeat import Refusal, Renew, Saved
from clusterd.model.names import NodeName


@dataclass(slots=True)
class Peer:
    """One other member, as heard by this node. Instants: this node's clock."""

    heard_at: float
    """When its last renewal came; this node's start if none ever did."""
    ever_heard: bool = False
    heard_since: float = 0.0
    """When the present unbroken series of renewals began."""
    acked_at: float = 0.0
    """When this node last acknowledged one of its renewals (or started)."""
    boot: str = ""
    forfeited: int = 0
    released: int = 0
    session: int = 0
    version: str = ""
    has_filter: bool = False
    watchdog: float = 0.0
    heard: Mapping[NodeName, float] = field(default_factory=dict)
    refusals: tuple[Refusal, ...] = ()
    saved: Saved | None = None
    """The furthest its disk has been."""
    raft_id: int = 0
    """Its number in the log, as it says."""

    def check_rollback(self, saved: Saved | None) -> Saved | None:
        """Take in how far its disk is; return how far it was, if that was further."""
        if saved is None:
            return None
        if self.saved is not None and saved.is_older_than(self.saved):
            return self.saved
        self.saved = saved
        return None


class Peers:
    """All other members. `start` is this node's own start (its clock)."""

    def __init__(self, start: float, gap: float) -> None:
        """Begin; a silence longer than `gap` seconds breaks a series."""
        self._start = start
        self._gap = gap
        self._peers: dict[NodeName, Peer] = {}

    def get(self, name: NodeName) -> Peer:
        """Return what is known of `name`; nothing heard yet at first."""
        if name not in self._peers:
            self._peers[name] = Peer(heard_at=self._start, acked_at=self._start)
        return self._peers[name]

    def record_renewal(self, renew: Renew, now: float) -> Peer:
        """Take in a renewal."""
        peer = self.get(renew.sender)
        if not peer.ever_heard or now - peer.heard_at > self._gap:
            peer.heard_since = now
        peer.heard_at = now
        peer.ever_heard = True
        peer.boot = renew.boot
        peer.forfeited = renew.forfeited
        peer.released = renew.released
        peer.session = renew.session
        peer.version = renew.version
        peer.has_filter = renew.has_filter
        peer.watchdog = renew.watchdog
        peer.heard = renew.heard
        peer.refusals = renew.refusals
        peer.raft_id = renew.raft_id
        return peer

    def reset_if_replaced(self, name: NodeName, raft_id: int) -> None:
        """Forget what an earlier member of that name has said."""
        if self.get(name).raft_id not in (0, raft_id):
            del self._peers[name]

    def mark_fenced(self, name: NodeName) -> None:
        """Let what was heard of `name` until now count for nothing: it was fenced.

        Else it would be let in again on the strength of its last words.
        """
        self.get(name).ever_heard = False

    def ages(self, names: Iterable[NodeName], now: float) -> dict[NodeName, float]:
        """Return for how long each of `names` has been silent (seconds)."""
        return {name: now - self.get(name).heard_at for name in names}

    def silence_seen_by(
        self, observer: NodeName, subject: NodeName, now: float
    ) -> float | None:
        """Return how long `witness` had not heard `subject` when it last said so.

        None: not known, or said longer ago than the gap. Its word is not aged by
        the time since: it may have heard `subject` meanwhile, and a node that is
        cut off itself would take everybody's last words for silence.
        """
        peer = self.get(observer)
        if not peer.ever_heard or now - peer.heard_at > self._gap:
            return None
        return peer.heard.get(subject)

    def refusal_by(
        self, observer: NodeName, subject: NodeName, index: int
    ) -> float | None:
        """Return the latest moment `witness` can have acknowledged `subject`.

        On this node's clock; None while it has not reported to refuse it because
        of the eviction at `index`.
        """
        peer = self.get(observer)
        for refusal in peer.refusals:
            if refusal.node == subject and refusal.index == index:
                return peer.heard_at - refusal.ack_age
        return None
