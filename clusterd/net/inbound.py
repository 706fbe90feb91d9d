"""Who dialled us: one live daemon per node name, the first one stays."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from clusterd.model.names import NodeName
from clusterd.net.streams import StreamKind, StreamQueue


@dataclass(slots=True, eq=False)
class InboundStream:
    """One stream somebody dialled to us."""

    kind: StreamKind
    address: str
    queue: StreamQueue
    """What goes back on it."""
    received_at: float = 0.0
    certificate: bytes = b""
    """What the caller showed (PEM)."""
    close: Callable[[], None] = lambda: None
    pending_renewal: int | None = None
    """The number of the last renewal on it, while it waits for its answer."""


@dataclass(slots=True, eq=False)
class _RemoteDaemon:
    instance: str
    address: str
    received_at: float
    streams: list[InboundStream] = field(default_factory=list)


class InboundStreams:
    """Knows for each node name which daemon (instance) is alive.

    Two daemons with the same name hold the same certificate, so only the
    instance tells them apart. One is alive while it has a stream and was heard
    within `silence` seconds: a restarted daemon is let in as soon as its old
    streams ended, and after a power cut when they have been silent long enough.
    """

    def __init__(self, silence: float) -> None:
        self._silence_timeout = silence
        self._daemons: dict[NodeName, _RemoteDaemon] = {}

    def duplicate_reason(self, node: NodeName, instance: str, now: float) -> str:
        """Return why this instance must stay outside; empty if it may come in."""
        daemon = self._daemons.get(node)
        if daemon is None or daemon.instance == instance or not daemon.streams:
            return ""
        age = now - daemon.received_at
        if age > self._silence_timeout:
            return ""
        return (
            f"another daemon called `{node}` is connected from {daemon.address} and "
            f"was heard {age:.1f} s ago; two machines must not share a name and its "
            "certificate: stop one of them, and join it under a name of its own"
        )

    def add(
        self, node: NodeName, instance: str, stream: InboundStream, now: float
    ) -> None:
        """File a stream of a daemon that may come in, and put out an earlier one."""
        daemon = self._daemons.get(node)
        if daemon is None or daemon.instance != instance:
            for outlived in daemon.streams if daemon is not None else ():
                outlived.close()
            daemon = _RemoteDaemon(instance, stream.address, now)
            self._daemons[node] = daemon
        daemon.received_at = now
        daemon.streams.append(stream)

    def remove(self, node: NodeName, stream: InboundStream) -> None:
        """Forget a stream that ended."""
        daemon = self._daemons.get(node)
        if daemon is not None and stream in daemon.streams:
            daemon.streams.remove(stream)

    def streams(self) -> Iterator[InboundStream]:
        """Yield all streams that were dialled to us."""
        for daemon in self._daemons.values():
            yield from daemon.streams

    def record_activity(
        self, node: NodeName, stream: InboundStream, now: float
    ) -> bool:
        """Note that something came on this stream just now; False: do not listen.

        What was still under way when the daemon ended may be read after the next one
        has come in: it would be taken for the present state of the node.
        """
        daemon = self._daemons.get(node)
        if daemon is None or stream not in daemon.streams:
            return False
        daemon.received_at = now
        return True

    def pop_ack_queue(self, node: NodeName, number: int) -> StreamQueue | None:
        """Return the way back of the renewal of that number; each way once."""
        daemon = self._daemons.get(node)
        for stream in daemon.streams if daemon is not None else ():
            if stream.pending_renewal == number:
                stream.pending_renewal = None
                return stream.queue
        return None

    def reply_queue(self, node: NodeName, kind: StreamKind) -> StreamQueue | None:
        """Return where to put what shall go back on a stream of this node."""
        daemon = self._daemons.get(node)
        streams = daemon.streams if daemon is not None else []
        # The newest: an older one may be dead already without our knowing.
        return next((v.queue for v in reversed(streams) if v.kind is kind), None)
