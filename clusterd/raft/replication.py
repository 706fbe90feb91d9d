"""Raft log replication: the leader sends appends, snapshots and heartbeats."""

from clusterd.raft.message import Message, MessageKind
from clusterd.raft.progress import Progress, ProgressState
from clusterd.raft.replica import Replica


def broadcast_append(replica: Replica) -> None:
    """Send each peer its missing entries, or at least the commit index."""
    for node in replica.peers.members():
        if node != replica.id:
            send_append(replica, node)


def broadcast_new(replica: Replica) -> None:
    """Send each peer its missing entries, if it has any."""
    for node in replica.peers.members():
        if node != replica.id:
            send_append(replica, node, even_if_empty=False)


def send_append(replica: Replica, to: int, *, even_if_empty: bool = True) -> bool:
    """Send a peer its missing entries unless it is paused; return whether sent."""
    progress = _progress(replica, to)
    if progress.is_paused:
        return False
    log = replica.log
    prev_index = progress.next - 1
    prev_term = log.term_at(prev_index)
    if prev_term is None:
        return _send_snapshot(replica, to, progress)

    # With a full window, send only empty appends. They restart replication if all
    # inflight messages were lost.
    is_throttled = (
        progress.state is ProgressState.REPLICATE and progress.inflights.is_full
    )
    limit = replica.config.max_entries_bytes
    entries = () if is_throttled else log.entries_from(progress.next, limit)
    if not entries and not even_if_empty:
        return False
    replica.send(
        Message(
            kind=MessageKind.APP,
            to=to,
            index=prev_index,
            log_term=prev_term,
            entries=entries,
            commit=log.committed,
        )
    )
    progress.sent_entries(len(entries), sum(len(entry.data) for entry in entries))
    progress.sent_commit = log.committed
    return True


def _send_snapshot(replica: Replica, to: int, progress: Progress) -> bool:
    # Do not send a large snapshot to a node that may be down.
    if not progress.recent_active:
        return False
    snapshot = replica.log.snapshot
    if to not in snapshot.conf_state.members():
        # The peer joined after this snapshot and would reject it.
        replica.wants_snapshot = True
        return False
    progress.become_snapshot(snapshot.index)
    replica.send(Message(kind=MessageKind.SNAP, to=to, snapshot=snapshot))
    return True


def broadcast_heartbeat(replica: Replica) -> None:
    """Send a heartbeat to each peer."""
    for node in replica.peers.members():
        if node != replica.id:
            _send_heartbeat(replica, node)


def _send_heartbeat(replica: Replica, to: int) -> None:
    progress = _progress(replica, to)
    # Beyond `match` the follower's log may differ and must not be committed.
    commit = min(progress.match, replica.log.committed)
    replica.send(
        Message(
            kind=MessageKind.HEARTBEAT,
            to=to,
            sender=replica.id,
            term=replica.term,
            commit=commit,
        )
    )
    progress.sent_commit = commit


def _progress(replica: Replica, node: int) -> Progress:
    progress = replica.peers.get(node)
    assert progress is not None, f"{node} is not a member"
    return progress
