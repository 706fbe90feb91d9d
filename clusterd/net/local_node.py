"""`LocalNode`: the identity and TLS credentials this node uses in gRPC to its peers.

All streams share it. It also holds their timeout and the callbacks into the daemon.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from clusterd.model.lineage import Lineage
from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.net.channels import INSTANCE_KEY, RAFT_ID_KEY
from clusterd.net.datagrams import Datagrams
from clusterd.net.tls import Credentials

SILENCE_MIN = 1.0
"""Minimum stream timeout in seconds; less would drop healthy streams under load."""

SILENCE_HEARTBEATS = 4


@dataclass(slots=True, kw_only=True)
class LocalNode:
    """The identity that this node presents to peers, and its stream timeout.

    `credentials` may be replaced at run time without affecting open streams. `instance`
    is a new ID for every daemon start. A stream is closed after `silence_timeout`
    without data, because after a partition TCP could wait half a minute before it
    retransmits.
    """

    node: NodeName
    instance: str
    credentials: Credentials
    heartbeat: float
    wall: Callable[[], float]
    log: Callable[[Note], None]
    raft_id: int
    on_removed: Callable[[NodeName], None]
    """Called with the name of a peer which reports that this node was removed."""
    lineage: Callable[[], Lineage | None] = lambda: None
    """Returns the current lineage of this node's log."""
    slowest_heartbeat: float = 0.0
    """While the timing profile changes: the longest interval that a peer may use."""
    datagrams: Datagrams = field(default_factory=Datagrams)

    @property
    def metadata(self) -> tuple[tuple[str, str], ...]:
        """Return the gRPC metadata that identifies this daemon in a call."""
        return ((INSTANCE_KEY, self.instance), (RAFT_ID_KEY, str(self.raft_id)))

    @property
    def silence_timeout(self) -> float:
        """Seconds without data after which a heartbeat stream is closed."""
        return max(self.peer_timeout, SILENCE_HEARTBEATS * self.slowest_heartbeat)

    @property
    def peer_timeout(self) -> float:
        """The shortest `silence_timeout` that a peer may have."""
        return max(SILENCE_MIN, SILENCE_HEARTBEATS * self.heartbeat)
