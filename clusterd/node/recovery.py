"""A majority is gone for good: what is left of the cluster is this node."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.state.apply import apply
from clusterd.state.command import Command, Evict, Proposal, Release, RemoveMember
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused

RAFT_ID_GAP = 100
"""How many may have joined, and got a number, that this node never heard of."""
TERM_GAP = 1000
"""How many elections they may have held without it."""
HAS_QUORUM = Refused(why=Refusal.NOT_SAFE, text="a majority is there, and decides")


def without_others(
    state: Replicated, node: NodeName, author: str, wall: float
) -> Replicated:
    """Return the state in which all others were confirmed off, and removed."""
    # The log may end with a `Destroy` that was never committed. Recovery overrides it.
    state = replace(state, destroyed_by="")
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
        yield Evict(node=name, session=session, reason="gone for good", wall=wall)
    if member.state in (MemberState.ONLINE, MemberState.LOST):
        proof = Proof.CONFIRMED
        yield Release(node=name, session=session, proof=proof, author=author, wall=wall)
    yield RemoveMember(node=name, author=author, wall=wall)
