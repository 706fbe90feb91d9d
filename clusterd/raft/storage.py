"""Build Raft's requests to persist and apply log entries, and handle the responses.

With `RaftConfig.async_storage_writes`, each Ready carries requests for two threads of
the application, which work while Raft continues. Otherwise the machine keeps the
responses and steps them itself in `advance`. Either way a write, including this node's
own vote, counts only after its response.
"""

from collections.abc import Iterator

from clusterd.raft.entry import HardState
from clusterd.raft.leader import leave_joint
from clusterd.raft.message import APPEND_THREAD, APPLY_THREAD, Message, MessageKind
from clusterd.raft.ready import Ready
from clusterd.raft.replica import Replica, Role


def responses(replica: Replica, ready: Ready) -> tuple[Message, ...]:
    """Return the local and remote responses to deliver once `ready` is done."""
    if not ready.committed_entries:
        return _after_save(replica, ready)
    return (*_after_save(replica, ready), _after_apply(replica, ready))


def requests(replica: Replica, ready: Ready) -> Iterator[Message]:
    """Yield at most one request per storage thread for `ready`."""
    state = ready.hard_state or HardState()
    if (
        ready.hard_state
        or ready.entries
        or ready.snapshot
        or replica.messages_after_save
    ):
        yield Message(
            kind=MessageKind.STORAGE_APPEND,
            to=APPEND_THREAD,
            sender=replica.id,
            term=state.term,
            vote=state.vote,
            commit=state.commit,
            entries=ready.entries,
            snapshot=ready.snapshot,
            responses=_after_save(replica, ready),
        )
    if ready.committed_entries:
        yield Message(
            kind=MessageKind.STORAGE_APPLY,
            to=APPLY_THREAD,
            sender=replica.id,
            entries=ready.committed_entries,
            responses=(_after_apply(replica, ready),),
        )


def _after_save(replica: Replica, ready: Ready) -> tuple[Message, ...]:
    log = replica.log
    has_unsaved = log.unstable_from <= log.last_index
    if not has_unsaved and ready.snapshot is None:
        return tuple(replica.messages_after_save)
    saved = Message(
        kind=MessageKind.STORAGE_APPEND_RESP,
        to=replica.id,
        sender=APPEND_THREAD,
        term=replica.term,
        index=log.last_index if has_unsaved else 0,
        log_term=log.last_term if has_unsaved else 0,
        snapshot=ready.snapshot,
    )
    return (*replica.messages_after_save, saved)


def _after_apply(replica: Replica, ready: Ready) -> Message:
    return Message(
        kind=MessageKind.STORAGE_APPLY_RESP,
        to=replica.id,
        sender=APPLY_THREAD,
        entries=ready.committed_entries,
    )


def on_saved(replica: Replica, message: Message) -> None:
    """Process a response of the append thread.

    Entries acknowledged in an earlier term are not marked stable. One of them may have
    been overwritten and then restored, with the overwriting write still pending (the
    ABA problem).
    """
    if message.index and message.term == replica.term:
        replica.log.stable_to(message.log_term, message.index)
    if message.snapshot is not None:
        replica.log.stable_snapshot_to(message.snapshot.index)
        _applied_to(replica, message.snapshot.index)


def on_applied(replica: Replica, message: Message) -> None:
    """Process a response of the apply thread."""
    replica.log.applying_bytes -= sum(entry.size_bytes for entry in message.entries)
    _applied_to(replica, message.entries[-1].index)
    replica.release_uncommitted(message.entries)


def _applied_to(replica: Replica, index: int) -> None:
    applied = max(index, replica.log.applied)
    replica.log.applied_to(applied)
    is_leader = replica.role is Role.LEADER
    is_due = replica.peers.conf_state.auto_leave and applied >= replica.pending_change
    if is_leader and is_due:
        leave_joint(replica)
