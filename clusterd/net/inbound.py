"""Track gRPC streams from peers to reject a second daemon with the same node name."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from clusterd.model.names import NodeName
from clusterd.net.streams import StreamKind, StreamQueue


@dataclass(slots=True, eq=False)
class InboundStream:
    """A stream that a peer opened to this node."""

    kind: StreamKind
    address: str
    queue: StreamQueue
    """The frames to be sent back on this stream."""
    received_at: float = 0.0
    certificate: bytes = b""
    """The peer's certificate (PEM)."""
    close: Callable[[], None] = lambda: None
    pending_renewal: int | None = None
    """The sequence number of the last renewal, until it is acknowledged."""


@dataclass(slots=True, eq=False)
class _RemoteDaemon:
    instance: str
    address: str
    received_at: float
    streams: list[InboundStream] = field(default_factory=list)


class InboundStreams:
    """The live daemon instance of each node, with its inbound streams.

    Two daemons with the same name have the same certificate, so only their instance IDs
    differ. A daemon is live while it has a stream and sent something within `silence`
    seconds. A restarted daemon is therefore accepted as soon as its old streams are
    closed or, after a power cut, have timed out.
    """

    def __init__(self, silence: float) -> None:
        self.silence_timeout = silence
        self._daemons: dict[NodeName, _RemoteDaemon] = {}

    def duplicate_reason(self, node: NodeName, instance: str, now: float) -> str:
        """Return why this instance is rejected as a duplicate; empty if it is not."""
        daemon = self._daemons.get(node)
        if daemon is None or daemon.instance == instance or not daemon.streams:
            return ""
        age = now - daemon.received_at
        if age > self.silence_timeout:
            return ""
        return (
            f"another daemon named `{node}` is connected from {daemon.address} and was"
            f" active {age:.1f} s ago; two machines must not share a node name and"
            " certificate: stop one of the two daemons, and join its machine under a"
            " different name"
        )

    def add(
        self, node: NodeName, instance: str, stream: InboundStream, now: float
    ) -> None:
        """Register a stream, closing the streams of the node's previous instance."""
        daemon = self._daemons.get(node)
        if daemon is None or daemon.instance != instance:
            for stale in daemon.streams if daemon is not None else ():
                stale.close()
            daemon = _RemoteDaemon(instance, stream.address, now)
            self._daemons[node] = daemon
        daemon.received_at = now
        daemon.streams.append(stream)

    def remove(self, node: NodeName, stream: InboundStream) -> None:
        """Unregister a stream that has ended."""
        daemon = self._daemons.get(node)
        if daemon is not None and stream in daemon.streams:
            daemon.streams.remove(stream)

    def streams(self) -> Iterator[InboundStream]:
        """Yield all inbound streams."""
        for daemon in self._daemons.values():
            yield from daemon.streams

    def record_activity(
        self, node: NodeName, stream: InboundStream, now: float
    ) -> bool:
        """Record that data arrived on a stream; return False if it is superseded.

        Data from a dead daemon may be read after its successor has connected, and must
        not be mistaken for the node's current state.
        """
        daemon = self._daemons.get(node)
        if daemon is None or stream not in daemon.streams:
            return False
        daemon.received_at = now
        return True

    def pop_ack_queue(self, node: NodeName, number: int) -> StreamQueue | None:
        """Return the queue of a stream that delivered this renewal, once each."""
        daemon = self._daemons.get(node)
        for stream in daemon.streams if daemon is not None else ():
            if stream.pending_renewal == number:
                stream.pending_renewal = None
                return stream.queue
        return None

    def reply_queue(self, node: NodeName, kind: StreamKind) -> StreamQueue | None:
        """Return the send queue of the node's newest inbound stream of this kind."""
        daemon = self._daemons.get(node)
        streams = daemon.streams if daemon is not None else []
        # An older stream may be dead without having timed out yet.
        return next((v.queue for v in reversed(streams) if v.kind is kind), None)
