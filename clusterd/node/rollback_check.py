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
from clusterd.node.effects import Effect, Stop
from clusterd.node.raft_driver import RaftDriver
from clusterd.raft.message import Message, MessageKind
from clusterd.safety.lease import has_majority
from clusterd.state.replicated import Replicated

_REJOIN_HINT = (
    "hint: the others have all of it: on one of them `clusterctl node remove` and"
    " `clusterctl cluster token`, here delete the data folder, start clusterd,"
    " `clusterctl cluster join TOKEN`"
)
_UNKNOWN_MEMBER_STOP = Stop(
    reason="this disk knows of no other member, but one that joined later was heard:"
    f" was it restored from a backup? {_REJOIN_HINT}",
    restart=False,
)


def verify_log(
    driver: RaftDriver, membership: MembershipMachine, state: Replicated
) -> list[Stop]:
    """Let this node take part if others say that it has forgotten nothing.

    By the first word of another that it has, it stops.
    """
    if _is_unassigned_id(membership.newest_id, driver, state):
        return [_UNKNOWN_MEMBER_STOP]
    if driver.is_log_verified:
        return []
    content = [driver.saved.raft_id]
    for witness, remembered in membership.rollback_reports.items():
        if remembered is not None:
            return [_rollback_stop(driver.saved, remembered, witness)]
        content.append(membership.raft_id(witness))
    driver.is_log_verified = has_majority(driver.voters, content)
    return []


def step_unless_rolled_back(
    driver: RaftDriver, message: Message, state: Replicated
) -> list[Effect]:
    """Take in what another voter says, if it does not show that this disk was further.

    A leader names as committed only what this node has said to have saved.
    """
    if _is_unassigned_id(message.sender, driver, state):
        return [_UNKNOWN_MEMBER_STOP]
    end = driver.saved.last_index
    if message.kind is MessageKind.HEARTBEAT and message.commit > end:
        text = (
            f"this disk ends at entry {end}, but had entry {message.commit} before:"
            f" was it restored from a backup? {_REJOIN_HINT}"
        )
        return [Stop(reason=text, restart=False)]
    driver.step(message)
    return []


def _is_unassigned_id(number: int, driver: RaftDriver, state: Replicated) -> bool:
    """Tell whether this node, which gives all numbers, never gave that one."""
    return number >= state.next_raft_id > 1 and not driver.has_peers


def _rollback_stop(saved: Saved, remembered: Saved, witness: str) -> Stop:
    text = (
        f"this disk ends at entry {saved.last_index} of term {saved.term},"
        f" but {witness} remembers entry {remembered.last_index}"
        f" of term {remembered.term}: was it restored from a backup?"
        f" This node has forgotten what it promised, and must not vote; {_REJOIN_HINT}"
    )
    return Stop(reason=text, restart=False)
