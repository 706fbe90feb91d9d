"""Batch Raft's pending output: entries to save or apply, and messages to send.

Each batch is a `Ready` with the changes since the previous one.
"""

from dataclasses import dataclass, field, replace

from clusterd.raft import storage
from clusterd.raft.entry import Entry, HardState
from clusterd.raft.message import Message
from clusterd.raft.ready import Ready, SoftState
from clusterd.raft.replica import Replica


@dataclass(slots=True, kw_only=True)
class Outbox:
    """Builds successive Readys and tracks the one that awaits `advance`."""

    soft_state: SoftState
    hard_state: HardState
    pending: Ready | None = None
    _local_responses: tuple[Message, ...] = field(default=())

    @classmethod
    def of(cls, replica: Replica) -> "Outbox":
        """Create an outbox that treats the restored state as already reported."""
        return cls(soft_state=_soft_state(replica), hard_state=replica.hard_state())

    def has_ready(self, replica: Replica) -> bool:
        """Return whether the replica has any work for the application."""
        log = replica.log
        return bool(
            replica.messages_after_save
            or replica.messages
            or replica.wants_snapshot
            or log.unsubmitted_from <= log.last_index
            or (log.unstable_snapshot is not None and not log.is_snapshot_in_progress)
            or (log.applying < log.committed and _to_apply(replica))
            or self._is_state_new(replica)
        )

    def _is_state_new(self, replica: Replica) -> bool:
        soft, hard = self.soft_state, self.hard_state
        return (
            hard.commit != replica.log.committed
            or hard.term != replica.term
            or hard.vote != replica.vote
            or soft.leader != replica.leader
            or soft.role is not replica.role
        )

    def take(self, replica: Replica) -> Ready:
        """Return the next Ready and mark its contents as reported."""
        ready = self._compose(replica)
        if replica.config.async_storage_writes:
            messages = (*replica.messages, *storage.requests(replica, ready))
        else:
            responses = storage.responses(replica, ready)
            others = (each for each in responses if each.to != replica.id)
            messages = (*replica.messages, *others)
            self._local_responses = tuple(m for m in responses if m.to == replica.id)
        self._accept_ready(replica, ready)
        ready = replace(ready, messages=messages)
        if not replica.config.async_storage_writes:
            self.pending = ready
        return ready

    def _compose(self, replica: Replica) -> Ready:
        log = replica.log
        soft_state, hard_state = _soft_state(replica), replica.hard_state()
        entries = log.next_unstable_entries()
        return Ready(
            soft_state=soft_state if soft_state != self.soft_state else None,
            hard_state=hard_state if hard_state != self.hard_state else None,
            entries=entries,
            snapshot=None if log.is_snapshot_in_progress else log.unstable_snapshot,
            committed_entries=_to_apply(replica),
            must_sync=bool(entries)
            or hard_state.vote != self.hard_state.vote
            or hard_state.term != self.hard_state.term,
            wants_snapshot=replica.wants_snapshot,
        )

    def _accept_ready(self, replica: Replica, ready: Ready) -> None:
        self.soft_state = ready.soft_state or self.soft_state
        self.hard_state = ready.hard_state or self.hard_state
        replica.messages.clear()
        replica.messages_after_save.clear()
        replica.wants_snapshot = False
        replica.log.accept_unstable()
        replica.log.accept_applying(ready.committed_entries)

    def take_local_responses(self) -> tuple[Message, ...]:
        """Finish the pending Ready and return the responses addressed to this node."""
        responses, self._local_responses = self._local_responses, ()
        self.pending = None
        return responses


def _soft_state(replica: Replica) -> SoftState:
    return SoftState(leader=replica.leader, role=replica.role)


def _to_apply(replica: Replica) -> tuple[Entry, ...]:
    config = replica.config
    return replica.log.next_committed_entries(
        config.max_committed_bytes, may_be_unsaved=not config.async_storage_writes
    )
