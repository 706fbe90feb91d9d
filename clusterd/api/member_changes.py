"""Changing verbs about who belongs to the cluster, and whose vote counts. Pure."""

from clusterd.api.arguments import Arguments, known_node
from clusterd.api.change import Change, Verb
from clusterd.api.faults import RequestRefused
from clusterd.api.protocol import Exit, Fault, Request
from clusterd.model.membership import Member, MemberState
from clusterd.state.command import RemoveMember, SetVote
from clusterd.state.formats import FORMAT_1
from clusterd.state.replicated import Replicated


def remove(request: Request, state: Replicated, now_wall: float) -> Change:
    """Let a machine that is gone for good be no member any more."""
    member = _member(request, state)
    node = member.name
    if member.state is MemberState.ONLINE:
        text = f"{node} is online and may run resources"
        raise _unsafe(text, f"on {node}: clusterctl cluster leave")
    gone = RemoveMember(node=node, author=request.author, wall=now_wall)
    words = f"{node} is no member any more; to come back it must join anew"
    return Change(commands=(gone,), summary=(words,))


def vote(request: Request, state: Replicated, now_wall: float) -> Change:
    """Give a member a vote, or take it."""
    member = _member(request, state)
    wanted = Arguments(request.args).flag("on", default=True)
    word = "a vote" if wanted else "no vote"
    if member.has_vote is wanted:
        return Change(summary=(f"{member.name} has {word} already",))
    if state.format < FORMAT_1:
        text = "members of an older version may come back, and do not know of this"
        raise _unsafe(text, "clusterctl cluster upgrade finalize")
    change = SetVote(
        node=member.name, has_vote=wanted, author=request.author, wall=now_wall
    )
    return Change(commands=(change,), summary=(f"{member.name} has {word}",))


def _member(request: Request, state: Replicated) -> Member:
    member = state.member(known_node(Arguments(request.args).text("node"), state))
    assert member is not None, "known_node found it"
    return member


def _unsafe(text: str, hint: str) -> RequestRefused:
    fault = Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
    return RequestRefused(fault)


MEMBER_CHANGES: dict[str, Verb] = {"node-remove": remove, "vote": vote}
