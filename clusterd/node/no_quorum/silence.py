"""Measure for how long a peer has been silent, for decisions without quorum."""

from clusterd.membership.peers import Peers
from clusterd.model.names import NodeName

FIRST_CONTACT_WAIT = 10.0
"""Seconds for which a daemon that has just started waits for its peers' heartbeats."""


class Silence:
    """Leaves out the time in which this node could not have heard the peer."""

    def __init__(self, peers: Peers, now: float) -> None:
        self._peers = peers
        self._started_at = self._awake_since = self._running_at = now

    def note_running(self, now: float) -> None:
        """Call this at every tick. After a stall, the heartbeats are still unread."""
        if now - self._running_at > self._peers.gap:
            self._awake_since = now
        self._running_at = now

    def of(self, name: NodeName, now: float) -> float:
        """Return the seconds of silence."""
        peer = self._peers.get(name)
        if not peer.ever_heard and now - self._started_at < FIRST_CONTACT_WAIT:
            return 0.0
        return now - max(peer.heard_at, self._awake_since)
