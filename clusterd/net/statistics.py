"""Counters per peer, and what they look like to others."""

from dataclasses import dataclass

from clusterd.model.names import NodeName


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerStatistics:
    """What passed between this node and one peer since this daemon started.

    `connected`: a heartbeat stream we dialled is up. `rtt`: seconds, the last round
    trip; None before the first. `trouble`: what went wrong last on the way taken.
    """

    connected: bool = False
    sent: int = 0
    received: int = 0
    dropped: int = 0
    bytes_sent: int = 0
    bytes_received: int = 0
    rtt: float | None = None
    last_error: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkStatistics:
    """One way to one peer, as this node has it now.

    `rtt`: seconds, None before the first answer. `loss`: the part of the last 100
    renewals that was not answered within half a second. `trouble`: why it is not
    connected.
    """

    peer: NodeName
    address: str
    is_connected: bool
    is_flapping: bool
    rtt: float | None
    loss: float
    last_error: str = ""


class TrafficCounters:
    """What passed, while it is being counted."""

    def __init__(self) -> None:
        self.sent = 0
        self.received = 0
        self.dropped = 0
        self.bytes_sent = 0
        self.bytes_received = 0

    def count_sent(self, size: int, messages: int = 1) -> None:
        """Note that this many messages left in a frame of `size` bytes."""
        self.sent += messages
        self.bytes_sent += size

    def count_received(self, size: int, messages: int = 1) -> None:
        """Note that this many messages came in a frame of `size` bytes."""
        self.received += messages
        self.bytes_received += size

    def snapshot(self) -> PeerStatistics:
        """Return the counters as they are now."""
        return PeerStatistics(
            sent=self.sent,
            received=self.received,
            dropped=self.dropped,
            bytes_sent=self.bytes_sent,
            bytes_received=self.bytes_received,
        )
