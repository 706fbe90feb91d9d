"""Message handlers of a Raft leader: proposals, replication, transfer."""

from collections.abc import Callable, Mapping

from clusterd.raft.conf_change import ConfChange, MalformedConfChangeError
from clusterd.raft.entry import NOBODY, Entry, EntryKind
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.progress import Progress, ProgressState
from clusterd.raft.replica import ProposalDroppedError, Replica
from clusterd.raft.replication import (
    broadcast_append,
    broadcast_heartbeat,
    broadcast_new,
    send_append,
)

PeerRule = Callable[[Replica, Message, Progress], None]


def on_beat(replica: Replica, _message: Message) -> None:
    """Broadcast a heartbeat."""
    broadcast_heartbeat(replica)


def on_check_quorum(replica: Replica, _message: Message) -> None:
    """Step down unless a majority was active since the last check."""
    if not replica.peers.is_quorum_active():
        replica.become_follower(replica.term, NOBODY)
    replica.peers.reset_activity(replica.id)


def on_proposal(replica: Replica, message: Message) -> None:
    """Append proposals to the log and replicate them.

    Raises ProposalDroppedError if this leader was removed, is transferring leadership,
    or has too many uncommitted bytes.
    """
    assert message.entries, "empty proposal"
    if replica.peers.get(replica.id) is None:
        raise ProposalDroppedError("this node was removed from the Raft group")
    if replica.transfer_to != NOBODY:
        raise ProposalDroppedError(
            f"leadership is being transferred to {replica.transfer_to}"
        )
    before = replica.pending_change
    if not replica.append(_filter_conf_changes(replica, message.entries)):
        replica.pending_change = before
        raise ProposalDroppedError(
            "too much uncommitted data in the Raft log; wait for earlier proposals to"
            " commit"
        )
    broadcast_append(replica)


def _filter_conf_changes(
    replica: Replica, entries: tuple[Entry, ...]
) -> tuple[Entry, ...]:
    """Replace configuration changes that are not allowed now with no-op entries."""
    admitted = []
    for index, entry in enumerate(entries, start=replica.log.last_index + 1):
        if entry.kind is EntryKind.NORMAL:
            admitted.append(entry)
        elif replica.config.validate_changes and not _may_change(replica, entry):
            admitted.append(Entry())
        else:
            replica.pending_change = index
            admitted.append(entry)
    return tuple(admitted)


def _may_change(replica: Replica, entry: Entry) -> bool:
    if replica.pending_change > replica.log.applied:
        return False  # One at a time.
    try:
        change = ConfChange.from_bytes(entry.data)
    except MalformedConfChangeError:
        return False  # From a node of another version.
    return change.leaves_joint == replica.peers.is_joint


def on_append_response(replica: Replica, message: Message, progress: Progress) -> None:
    """Process an append response from a follower or from the local disk."""
    progress.recent_active = True
    if message.reject:
        _on_rejection(replica, message, progress)
        return
    is_found = progress.state is ProgressState.PROBE and progress.match == message.index
    if progress.acknowledge(message.index) or is_found:
        _resume_stream(replica, message.index, progress)
        _advance_commit(replica, message.sender, progress)
        _continue_transfer(replica, message.sender, progress)


def _on_rejection(replica: Replica, message: Message, progress: Progress) -> None:
    hint = message.reject_hint
    if message.log_term > 0:
        # The follower has `log_term` at the hint. Our entries with a higher term cannot
        # match, so skip whole terms in one round trip.
        hint, _ = replica.log.find_conflict_by_term(hint, message.log_term)
    if progress.maybe_decrement(message.index, hint):
        if progress.state is ProgressState.REPLICATE:
            progress.become_probe()
        send_append(replica, message.sender)


def _resume_stream(replica: Replica, index: int, progress: Progress) -> None:
    match progress.state:
        case ProgressState.PROBE:
            progress.become_replicate()
        case ProgressState.SNAPSHOT:
            # Any snapshot suffices if our log has all entries after it. Go through
            # PROBE, which takes the pending snapshot into account.
            if progress.match + 1 >= replica.log.first_index:
                progress.become_probe()
                progress.become_replicate()
        case ProgressState.REPLICATE:
            progress.inflights.free_up_to(index)


def _advance_commit(replica: Replica, sender: int, progress: Progress) -> None:
    is_other = sender != replica.id
    if replica.commit_by_quorum():
        broadcast_append(replica)
    elif is_other and progress.can_bump_commit(replica.log.committed):
        send_append(replica, sender)
    # The window may have opened for more than one message.
    while is_other and send_append(replica, sender, even_if_empty=False):
        pass


def _continue_transfer(replica: Replica, sender: int, progress: Progress) -> None:
    if sender == replica.transfer_to and progress.match == replica.log.last_index:
        replica.send(Message(kind=MessageKind.TIMEOUT_NOW, to=sender))


def on_heartbeat_response(
    replica: Replica, message: Message, progress: Progress
) -> None:
    """Resume replication to a responsive follower."""
    progress.recent_active = True
    progress.is_flow_paused = False
    # Send to a follower in PROBE even if it is up to date: only an append response
    # returns it to REPLICATE.
    lacks_entries = progress.match < replica.log.last_index
    if lacks_entries or progress.state is ProgressState.PROBE:
        send_append(replica, message.sender)


def on_snapshot_status(_replica: Replica, message: Message, progress: Progress) -> None:
    """Resume probing after a snapshot was delivered or (`reject`) failed."""
    if progress.state is not ProgressState.SNAPSHOT:
        return
    if message.reject:
        # Clear this first, or probing would start after the failed snapshot.
        progress.pending_snapshot = 0
    progress.become_probe()
    # Wait for the append response, or after a failure for the next heartbeat.
    progress.is_flow_paused = True


def on_unreachable(_replica: Replica, _message: Message, progress: Progress) -> None:
    """Switch an unreachable follower to PROBE; appends were probably lost."""
    if progress.state is ProgressState.REPLICATE:
        progress.become_probe()


def on_transfer(replica: Replica, message: Message, progress: Progress) -> None:
    """Transfer leadership to the sender once it has all entries.

    The transfer is aborted after an election timeout.
    """
    to = message.sender
    if progress.is_learner or to == replica.transfer_to:
        return
    replica.transfer_to = NOBODY
    if to == replica.id:
        return
    replica.election_elapsed = 0
    replica.transfer_to = to
    if progress.match == replica.log.last_index:
        replica.send(Message(kind=MessageKind.TIMEOUT_NOW, to=to))
    else:
        send_append(replica, to)


def after_change(replica: Replica) -> None:
    """React to a new configuration: step down, commit, or probe new members."""
    own = replica.peers.get(replica.id)
    if own is None or own.is_learner:
        if replica.config.step_down_on_removal:
            replica.become_follower(replica.term, NOBODY)
        return
    # A smaller quorum may be enough to commit pending entries.
    if replica.commit_by_quorum():
        broadcast_append(replica)
    else:
        broadcast_new(replica)
    if replica.transfer_to not in replica.peers.voters():
        replica.transfer_to = NOBODY


def leave_joint(replica: Replica) -> None:
    """Propose leaving a joint configuration that has `auto_leave` set.

    During a leadership transfer this is skipped; the next applied entry or the next
    leader retries.
    """
    entry = Entry(kind=EntryKind.CONF_CHANGE_V2)
    message = Message(kind=MessageKind.PROP, sender=replica.id, entries=(entry,))
    if replica.transfer_to == NOBODY and replica.peers.get(replica.id) is not None:
        on_proposal(replica, message)


_PEER_RULES: Mapping[MessageKind, PeerRule] = {
    MessageKind.APP_RESP: on_append_response,
    MessageKind.HEARTBEAT_RESP: on_heartbeat_response,
    MessageKind.SNAP_STATUS: on_snapshot_status,
    MessageKind.UNREACHABLE: on_unreachable,
    MessageKind.TRANSFER_LEADER: on_transfer,
}


def _dispatch_peer_message(replica: Replica, message: Message) -> None:
    progress = replica.peers.get(message.sender)
    if progress is not None:
        _PEER_RULES[message.kind](replica, message, progress)


RULES: Mapping[MessageKind, Callable[[Replica, Message], None]] = {
    MessageKind.BEAT: on_beat,
    MessageKind.CHECK_QUORUM: on_check_quorum,
    MessageKind.PROP: on_proposal,
    **dict.fromkeys(_PEER_RULES, _dispatch_peer_message),
}
