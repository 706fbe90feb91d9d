"""Whether this node's disk has all that its vote ever promised.

A disk that was put back to an earlier day (a backup, a snapshot of a virtual machine)
has forgotten votes and entries that others count on: with it, what is committed could
be lost. So a voter that starts takes no part before so many others have answered its
renewals that they are a majority with it, and none remembers more of it than it does.
They remember what they heard since their own start: if all began anew, or if only who
was cut off is left, nobody can tell.

A disk from the day when this node was the whole cluster knows nobody to ask, and goes
on at once. It ends when it hears a member whose number it has yet to give.
"""

from clusterd.membership.heartbeat import Saved
from clusterd.membership.machine import MembershipMachine
from clusterd.node.consensus import Consensus
from clusterd.node.effects import Effect, Stop
from clusterd.raft.message import Message, MessageKind
from clusterd.safety.lease import has_majority
from clusterd.state.replicated import Replicated

_CURE = (
    "hint: the others have all of it: on one of them `clusterctl node remove` and"
    " `clusterctl cluster token`, here delete the data folder, start clusterd,"
    " `clusterctl cluster join TOKEN`"
)
_OUTGROWN = Stop(
    reason="this disk knows of no other member, but one that joined later was heard:"
    f" was it restored from a backup? {_CURE}",
    restart=False,
)


def recollect(
    consensus: Consensus, membership: MembershipMachine, state: Replicated
) -> list[Stop]:
    """Let this node take part if others say that it has forgotten nothing.

    By the first word of another that it has, it stops.
    """
    if _has_yet_to_give(membership.newest_id, consensus, state):
        return [_OUTGROWN]
    if consensus.is_trusted:
        return []
    content = [consensus.saved.raft_id]
    for witness, remembered in membership.memories.items():
        if remembered is not None:
            return [_end(consensus.saved, remembered, witness)]
        content.append(membership.raft_id(witness))
    consensus.is_trusted = has_majority(consensus.voters, content)
    return []


def hear(consensus: Consensus, message: Message, state: Replicated) -> list[Effect]:
    """Take in what another voter says, if it does not show that this disk was further.

    A leader names as committed only what this node has said to have saved.
    """
    if _has_yet_to_give(message.sender, consensus, state):
        return [_OUTGROWN]
    end = consensus.saved.last_index
    if message.kind is MessageKind.HEARTBEAT and message.commit > end:
        text = (
            f"this disk ends at entry {end}, but had entry {message.commit} before:"
            f" was it restored from a backup? {_CURE}"
        )
        return [Stop(reason=text, restart=False)]
    consensus.step(message)
    return []


def _has_yet_to_give(number: int, consensus: Consensus, state: Replicated) -> bool:
    """Tell whether this node, which gives all numbers, never gave that one."""
    return number >= state.next_raft_id > 1 and not consensus.has_others


def _end(saved: Saved, remembered: Saved, witness: str) -> Stop:
    text = (
        f"this disk ends at entry {saved.last_index} of term {saved.term},"
        f" but {witness} remembers entry {remembered.last_index}"
        f" of term {remembered.term}: was it restored from a backup?"
        f" This node has forgotten what it promised, and must not vote; {_CURE}"
    )
    return Stop(reason=text, restart=False)
