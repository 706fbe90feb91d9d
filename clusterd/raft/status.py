"""A read-only copy of a Raft node's state, for status output and tests."""

from collections.abc import Container, Mapping
from dataclasses import dataclass
from types import MappingProxyType

from clusterd.raft.entry import ConfState
from clusterd.raft.progress import Progress, ProgressState
from clusterd.raft.replica import Replica, Role


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerStatus:
    """A copy of one member's `Progress`."""

    match: int
    next: int
    state: ProgressState
    recent_active: bool
    was_active: bool
    is_learner: bool
    is_paused: bool
    pending_snapshot: int
    inflight: int
    is_inflight_full: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """The state of a node; `progress`, sorted by ID, is filled only on a leader."""

    id: int
    role: Role
    term: int
    vote: int
    leader: int
    commit: int
    applied: int
    first_index: int
    last_index: int
    conf_state: ConfState
    transfer_to: int
    progress: Mapping[int, PeerStatus]

    def is_recently_active(self, peer: int) -> bool:
        """Return whether the peer responded in this or the previous check period."""
        known = self.progress.get(peer)
        return known is not None and (known.recent_active or known.was_active)

    def best_transferee(
        self, among: Container[int], beyond: float = -1.0
    ) -> int | None:
        """Return the best target for a leadership transfer `among` these nodes.

        That is the recently active voter with the longest log, which must extend past
        index `beyond`. Returns None if there is none or this node is not the leader.
        """
        others = {
            peer: progress.match
            for peer, progress in self.progress.items()
            if peer in among
            and peer != self.id
            and self.is_recently_active(peer)
            and not progress.is_learner
            and progress.match > beyond
        }
        return max(sorted(others), key=others.__getitem__, default=None)


def status_of(replica: Replica) -> Status:
    """Return a copy of a replica's state."""
    progress = {}
    if replica.role is Role.LEADER:
        for node in replica.peers.members():
            peer = replica.peers.get(node)
            assert peer is not None, "members are tracked"
            progress[node] = peer_status_of(peer)
    return Status(
        id=replica.id,
        role=replica.role,
        term=replica.term,
        vote=replica.vote,
        leader=replica.leader,
        commit=replica.log.committed,
        applied=replica.log.applied,
        first_index=replica.log.first_index,
        last_index=replica.log.last_index,
        conf_state=replica.peers.conf_state,
        transfer_to=replica.transfer_to,
        progress=MappingProxyType(progress),
    )


def peer_status_of(peer: Progress) -> PeerStatus:
    """Return a copy of a member's progress."""
    return PeerStatus(
        match=peer.match,
        next=peer.next,
        state=peer.state,
        recent_active=peer.recent_active,
        was_active=peer.was_active,
        is_learner=peer.is_learner,
        is_paused=peer.is_paused,
        pending_snapshot=peer.pending_snapshot,
        inflight=len(peer.inflights),
        is_inflight_full=peer.inflights.is_full,
    )
