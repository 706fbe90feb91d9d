"""Refuse to remove a voter if the reachable remaining voters would lack quorum.

`state.votes` checks this against the members recorded as online. That is not enough: a
voter that has just died is still online there, and one between two sessions is offline
although it votes. The node that receives the request therefore also counts recent
heartbeats.
"""

from clusterd.coordinator.membership import Context
from clusterd.safety.lease import majority
from clusterd.state.command import Command, RemoveMember, SetVote
from clusterd.state.reply import Refusal, Refused


def check_quorum_after(command: Command, situation: Context) -> Refused | None:
    """Return a refusal if the command would leave no reachable majority."""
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
        text=(
            f"quorum would be lost: without {leaver},"
            f" {heard} of {len(left)} voters are reachable"
        ),
        hint="first bring back the unreachable voters, or remove them for good",
    )
