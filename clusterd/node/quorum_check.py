"""Refuse to remove a voter if the reachable remaining voters would lack quorum.

`state.membership` checks this against the members recorded as online. That is not
enough: a voter that has just died is still online there, and one between two sessions
is offline although it votes. The node that receives the request therefore also counts
recent heartbeats.
"""

from clusterd.coordinator.membership import Context
from clusterd.safety.lease import majority
from clusterd.state.command import Command, RemoveMember, SetVote
from clusterd.state.reply import Refusal, Refused


def check_quorum_after(command: Command, context: Context) -> Refused | None:
    """Return a refusal if the command would leave no reachable majority."""
    match command:
        case RemoveMember(node=leaver) | SetVote(node=leaver, has_vote=False):
            pass
        case _:
            return None
    voters = [
        each.name
        for each in context.state.members
        if each.has_vote and any(each.raft_id in half for half in context.voters)
    ]
    left = [each for each in voters if each != leaver]
    peers = context.membership.peers
    heard = sum(
        each == context.node
        or context.now - peers.get(each).heard_at <= context.timing.loss
        for each in left
    )
    if leaver not in voters or heard >= majority(len(left)):
        return None
    return Refused(
        why=Refusal.NOT_SAFE,
        text=(
            f"quorum would be lost: without {leaver}, only {heard} of {len(left)}"
            " voters would be reachable"
        ),
        hint="first bring back the unreachable voters, or remove them from the cluster",
    )
