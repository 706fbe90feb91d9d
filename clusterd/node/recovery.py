"""Disaster recovery: reduce the cluster to this node after permanent quorum loss."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.state.apply import apply
from clusterd.state.command import Command, Evict, Proposal, Release, RemoveMember
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused

RAFT_ID_GAP = 100
"""Raft IDs to skip: members may have joined without this node's knowledge."""
TERM_GAP = 1000
"""Terms to skip: the lost members may have held elections without this node."""
HAS_QUORUM = Refused(
    why=Refusal.NOT_SAFE, text="recovery refused: the cluster still has quorum"
)


def without_others(
    state: Replicated, node: NodeName, author: str, wall: float
) -> Replicated:
    """Return the state with `node` as a voter and the others off and removed."""
    members = tuple(
        replace(each, has_vote=True) if each.name == node else each
        for each in state.members
    )
    # The log may end with a `Destroy` that was never committed. Recovery overrides it.
    state = replace(state, members=members, destroyed_by="")
    for member in state.members:
        if member.name == node:
            continue
        for command in _removal_commands(member, author, wall):
            proposal = Proposal(request="", command=command)
            state, _ = apply(state, state.index + 1, proposal)
    return replace(state, next_raft_id=state.next_raft_id + RAFT_ID_GAP)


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
