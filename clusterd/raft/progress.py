"""A Raft leader's replication progress and flow control for one follower."""

from collections import deque
from dataclasses import dataclass
from enum import Enum


class ProgressState(Enum):
    """How the leader replicates to a follower.

    PROBE sends one message at a time until the logs match. REPLICATE streams entries
    ahead of their acknowledgements. SNAPSHOT sends nothing until the pending snapshot
    has arrived or failed.
    """

    PROBE = "Probe"
    REPLICATE = "Replicate"
    SNAPSHOT = "Snapshot"


class Inflights:
    """The sliding window of unacknowledged append messages."""

    def __init__(self, max_count: int, max_bytes: int = 0) -> None:
        """Limit messages and their payload; `max_bytes` of 0 is no limit."""
        self._max_count = max_count
        self._max_bytes = max_bytes
        self._sent: deque[tuple[int, int]] = deque()  # last index, payload bytes
        self._bytes = 0

    def __len__(self) -> int:
        return len(self._sent)

    @property
    def is_full(self) -> bool:
        """Whether no further message may be sent."""
        too_large = 0 < self._max_bytes <= self._bytes
        return len(self._sent) >= self._max_count or too_large

    def add(self, last_index: int, size_bytes: int) -> None:
        """Record a sent message whose last entry is `last_index`."""
        assert not self.is_full, "the inflight window is full"
        self._sent.append((last_index, size_bytes))
        self._bytes += size_bytes

    def free_up_to(self, index: int) -> None:
        """Free the messages acknowledged up to `index`."""
        while self._sent and self._sent[0][0] <= index:
            self._bytes -= self._sent.popleft()[1]

    def clear(self) -> None:
        """Free all messages."""
        self._sent.clear()
        self._bytes = 0


@dataclass(slots=True, kw_only=True)
class Progress:
    """The leader's view of one follower. Invariant: match < next.

    `match` is the last index known to be durable on the follower, and `next` the next
    one to send. In PROBE and REPLICATE, `is_flow_paused` stops sending until a response
    arrives. `sent_commit` is the highest commit index sent and not known to be lost.
    `recent_active` means the follower responded since the last quorum check,
    `was_active` in the period before.
    """

    next: int
    inflights: Inflights
    match: int = 0
    sent_commit: int = 0
    state: ProgressState = ProgressState.PROBE
    pending_snapshot: int = 0
    recent_active: bool = False
    was_active: bool = False
    is_flow_paused: bool = False
    is_learner: bool = False

    @property
    def is_paused(self) -> bool:
        """Whether nothing may be sent now."""
        return self.state is ProgressState.SNAPSHOT or self.is_flow_paused

    def become_probe(self) -> None:
        """Enter PROBE, starting after the pending snapshot if there is one."""
        first = self.match + 1
        if self.state is ProgressState.SNAPSHOT:
            first = max(first, self.pending_snapshot + 1)
        self._enter(ProgressState.PROBE)
        self.next = first
        self.sent_commit = min(self.sent_commit, self.next - 1)

    def become_replicate(self) -> None:
        """Enter REPLICATE, starting after `match`."""
        self._enter(ProgressState.REPLICATE)
        self.next = self.match + 1

    def become_snapshot(self, index: int) -> None:
        """Enter SNAPSHOT while the snapshot at `index` is being sent."""
        self._enter(ProgressState.SNAPSHOT)
        self.pending_snapshot = index
        self.next = index + 1
        self.sent_commit = index

    def _enter(self, state: ProgressState) -> None:
        self.state = state
        self.is_flow_paused = False
        self.pending_snapshot = 0
        self.inflights.clear()

    def sent_entries(self, count: int, size_bytes: int) -> None:
        """Record a sent append, which may be empty."""
        match self.state:
            case ProgressState.REPLICATE:
                if count:
                    self.next += count
                    self.inflights.add(self.next - 1, size_bytes)
                # A message sent with a full window acts as a probe.
                self.is_flow_paused = self.inflights.is_full
            case ProgressState.PROBE:
                self.is_flow_paused = self.is_flow_paused or count > 0
            case ProgressState.SNAPSHOT:
                raise AssertionError(
                    "entries must not be sent to a follower while it receives a"
                    " snapshot"
                )

    def can_bump_commit(self, commit: int) -> bool:
        """Return whether sending `commit` may advance the follower's commit index."""
        return commit > self.sent_commit and self.sent_commit < self.next - 1

    def acknowledge(self, index: int) -> bool:
        """Record an acknowledgement up to `index`; return False if it is stale."""
        if index <= self.match:
            return False
        self.match = index
        self.next = max(self.next, index + 1)
        self.is_flow_paused = False
        return True

    def maybe_decrement(self, rejected: int, hint: int) -> bool:
        """Lower `next` after a rejected append; return False if that is stale.

        `rejected` is the append's previous index, and `hint` the follower's guess of
        the last matching index.
        """
        if self.state is ProgressState.REPLICATE:
            if rejected <= self.match:
                return False
            self.next = self.match + 1
            self.sent_commit = min(self.sent_commit, self.next - 1)
            return True
        if self.next - 1 != rejected:
            return False  # A response to an older probe.
        self.next = max(min(rejected, hint + 1), self.match + 1)
        self.sent_commit = min(self.sent_commit, self.next - 1)
        self.is_flow_paused = False
        return True
