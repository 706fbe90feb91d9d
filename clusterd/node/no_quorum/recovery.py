"""Disaster recovery: reduce the cluster to this node after permanent quorum loss."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.coordinator.membership import Context
from clusterd.model.fencing import FencingState
from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.node.effects import Respond
from clusterd.node.inputs import RecoveryRequested
from clusterd.node.raft_driver import RaftDriver, RaftOutput
from clusterd.state.activity import reset_for_probe
from clusterd.state.apply import apply
from clusterd.state.command import Command, Evict, Proposal, Release, RemoveMember
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply

RAFT_ID_GAP = 100
"""Raft IDs to skip: members may have joined without this node's knowledge."""
SESSION_GAP = 1000
"""Sessions to skip: a remote member may have been admitted in entries that are lost."""
HAS_QUORUM = Refused(
    why=Refusal.NOT_SAFE, text="recovery refused: the cluster still has quorum"
)


def recover(
    request: RecoveryRequested,
    driver: RaftDriver,
    context: Context,
    *,
    has_leader: bool,
) -> Iterator[RaftOutput | Respond]:
    """Become a single-node cluster, based on this node's whole log."""
    reply: Reply = HAS_QUORUM
    if not has_leader:
        newest = driver.preview_log()
        state = without_others(newest, context.node, request.author, context.wall)
        yield driver.force_single_voter(state)
        reply = Accepted(index=state.index)
    yield Respond(correlation_id=request.correlation_id, reply=reply)


def without_others(
    state: Replicated, node: NodeName, author: str, wall: float
) -> Replicated:
    """Return the state with `node` as a voter and the others off and removed.

    Remote members are kept, but evicted.
    """
    state = as_survivor(state, node, wall)
    for member in state.full_members:
        if member.name == node:
            continue
        for command in _removal_commands(member, author, wall):
            proposal = Proposal(request="", command=command)
            state, _ = apply(state, state.index + 1, proposal)
    return with_remotes_evicted(state, wall)


def as_survivor(state: Replicated, node: NodeName, wall: float) -> Replicated:
    """Prepare a log that may be outdated for `node` to continue with alone.

    It may end with a `Destroy` that was never committed, or with the request for the
    fencing that has since switched this node off.
    """
    members = tuple(
        replace(e, has_vote=True, is_vote_suspended=False) if e.name == node else e
        for e in state.members
    )
    detail = "an operator has put the node into service"
    fencings = tuple(
        replace(each, state=FencingState.WITHDRAWN, ended_wall=wall, detail=detail)
        if each.target == node and each.is_pending and each.stops_resources
        else each
        for each in state.fencings
    )
    return replace(
        state,
        members=members,
        fencings=fencings,
        destroyed_by="",
        next_raft_id=state.next_raft_id + RAFT_ID_GAP,
    )


def with_remotes_evicted(state: Replicated, wall: float) -> Replicated:
    """Mark each remote member as lost and unprobed, in a session that it never had.

    The lost entries may have started anything there. Its exclusive resources therefore
    start elsewhere only after its lease, its own report or fencing.
    """
    members = tuple(
        replace(
            each,
            state=MemberState.LOST,
            session=each.session + SESSION_GAP,
            evicted_at=state.index,
            cleared=(),
            proof=None,
            since_wall=wall,
            reason="the cluster was recovered from one node",
        )
        if each.is_remote
        else each
        for each in state.members
    )
    remotes = {each.name for each in state.remotes}
    history = {
        key: left
        for key, each in state.status.history.items()
        if (left := reset_for_probe(state, each) if each.node in remotes else each)
    }
    status = replace(state.status, history=history)
    return replace(state, members=members, status=status)


def _removal_commands(member: Member, author: str, wall: float) -> Iterator[Command]:
    name, session = member.name, member.session
    if member.state is MemberState.ONLINE:
        yield Evict(
            node=name, session=session, reason="declared permanently lost", wall=wall
        )
    if member.state in (MemberState.ONLINE, MemberState.LOST):
        proof = Proof.CONFIRMED
        yield Release(node=name, session=session, proof=proof, author=author, wall=wall)
    yield RemoveMember(node=name, author=author, wall=wall)
