"""No vote is given up that the others need at this moment.

The log refuses by who is online (`state.votes`). But a voter that has just died is
online there, and one that is between two sessions is not, although it votes. So the
node that is asked also counts whom it hears.
"""

from clusterd.coordinator.membership import Context
from clusterd.safety.lease import majority
from clusterd.state.command import Command, RemoveMember, SetVote
from clusterd.state.reply import Refusal, Refused


def check_quorum_after(command: Command, situation: Context) -> Refused | None:
    """Refuse a command after which the voters that answer would be no majority."""
    match command:
        case RemoveMember(node=leaver) | SetVote(node=leaver, has_vote=False):
            pass
        case _:
            return None
    voters = [
        each.name
        for each in situation.state.members
        if each.has_vote and any(each.raft_id in half for half in situation.voters)
    ]
    left = [each for each in voters if each != leaver]
    peers = situation.membership.peers
    heard = sum(
        each == situation.node
        or situation.now - peers.get(each).heard_at <= situation.timing.loss
        for each in left
    )
    if leaver not in voters or heard >= majority(len(left)):
        return None
    return Refused(
        why=Refusal.NOT_SAFE,
        text=f"without {leaver}, {heard} of {len(left)} voters answer: no quorum",
        hint="bring the others back first, or remove those that are gone for good",
    )
