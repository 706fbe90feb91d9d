"""Linearizable reads without a log entry (ReadIndex; Raft thesis, 6.4).

The leader records its commit index, confirms its leadership with a round of heartbeats,
and responds. The reader waits until it has applied that index.
"""

from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadState:
    """The read identified by `context` may proceed once `index` is applied."""

    index: int
    context: bytes


@dataclass(slots=True, kw_only=True)
class PendingRead:
    """A read awaiting leadership confirmation; `reader` is the requesting node."""

    reader: int
    context: bytes
    index: int
    acks: dict[int, bool] = field(default_factory=dict)


class ReadQueue:
    """The pending reads in arrival order."""

    def __init__(self) -> None:
        self._pending: dict[bytes, PendingRead] = {}

    @property
    def last_context(self) -> bytes:
        """The context of the newest read; confirming it confirms all earlier ones."""
        return next(reversed(self._pending), b"")

    def add(self, read: PendingRead) -> None:
        """Queue a read; a duplicate is ignored."""
        self._pending.setdefault(read.context, read)

    def acknowledge(self, node: int, context: bytes) -> dict[int, bool]:
        """Record a heartbeat response for `context` and return all responses to it."""
        read = self._pending.get(context)
        if read is None:
            return {}
        read.acks[node] = True
        return read.acks

    def release(self, context: bytes) -> list[PendingRead]:
        """Remove and return the confirmed read and all earlier ones."""
        if context not in self._pending:
            return []
        released = []
        for name in list(self._pending):
            released.append(self._pending.pop(name))
            if name == context:
                break
        return released
