"""What every stream must know of this node."""

from collections.abc import Callable
from dataclasses import dataclass

from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.net.channels import INSTANCE_KEY, RAFT_ID_KEY
from clusterd.net.tls import Credentials

SILENCE_MIN = 1.0
"""Seconds. Below, a busy machine would lose healthy streams."""

SILENCE_HEARTBEATS = 4


@dataclass(slots=True, kw_only=True)
class LocalNode:
    """This node as it shows itself, and how long it waits (seconds).

    `credentials` may be renewed while it runs; streams that are up go on.
    `instance` is made anew at every start of the daemon. A stream on which
    nothing came for `silence` is torn down: after a cut, TCP alone would wait up
    to half a minute before it tries again (CONSENSUS 1.2).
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

    @property
    def metadata(self) -> tuple[tuple[str, str], ...]:
        """Return the gRPC metadata that identifies this daemon in a call."""
        return ((INSTANCE_KEY, self.instance), (RAFT_ID_KEY, str(self.raft_id)))

    @property
    def silence_timeout(self) -> float:
        """Return how long nothing may come on a stream."""
        return max(SILENCE_MIN, SILENCE_HEARTBEATS * self.heartbeat)
