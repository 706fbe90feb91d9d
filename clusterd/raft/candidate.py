"""Raft leader election: pre-vote, voting, and the candidate's message handlers."""

from collections.abc import Callable, Mapping
from enum import Enum

from clusterd.raft.entry import NOBODY
from clusterd.raft.message import TRANSFER_CONTEXT, Message, MessageKind
from clusterd.raft.quorum import VoteResult
from clusterd.raft.replica import ProposalDroppedError, Replica, Role
from clusterd.raft.replication import broadcast_append


class Campaign(Enum):
    """The type of an election.

    PRE_ELECTION polls the voters without increasing the term (thesis, 9.6). TRANSFER is
    requested by the leader and overrides the leader lease.
    """

    PRE_ELECTION = "pre-election"
    ELECTION = "election"
    TRANSFER = "transfer"


def response_kind(vote: MessageKind) -> MessageKind:
    """Return the response kind for a vote or pre-vote request."""
    if vote is MessageKind.PRE_VOTE:
        return MessageKind.PRE_VOTE_RESP
    return MessageKind.VOTE_RESP


def start_election(replica: Replica) -> None:
    """Campaign after the election timeout, with pre-vote if it is enabled."""
    pre_vote = replica.config.pre_vote
    try_campaign(replica, Campaign.PRE_ELECTION if pre_vote else Campaign.ELECTION)


def try_campaign(replica: Replica, campaign: Campaign) -> None:
    """Campaign if this node is a voter and its configuration is up to date."""
    may_lead = replica.role is not Role.LEADER and replica.is_promotable
    # With an unapplied change it would not know whose votes to count.
    if may_lead and not replica.log.has_unapplied_change():
        _campaign(replica, campaign)


def _campaign(replica: Replica, campaign: Campaign) -> None:
    if campaign is Campaign.PRE_ELECTION:
        replica.become_pre_candidate()
        kind, term = MessageKind.PRE_VOTE, replica.term + 1
    else:
        replica.become_candidate()
        kind, term = MessageKind.VOTE, replica.term
    context = TRANSFER_CONTEXT if campaign is Campaign.TRANSFER else b""
    for voter in replica.peers.voters():
        if voter == replica.id:
            # Like any vote, ours counts only once it is durable.
            replica.send(Message(kind=response_kind(kind), to=voter, term=term))
            continue
        request = Message(
            kind=kind,
            to=voter,
            term=term,
            index=replica.log.last_index,
            log_term=replica.log.last_term,
            context=context,
        )
        replica.send(request)


def on_vote(replica: Replica, message: Message) -> None:
    """Respond to a vote or pre-vote request, in any role.

    Learners respond too: the candidate may know of their promotion before they do.
    """
    is_pre_vote = message.kind is MessageKind.PRE_VOTE
    is_free = replica.vote == NOBODY and replica.leader == NOBODY
    may_vote = (
        replica.vote == message.sender
        or is_free
        or (is_pre_vote and message.term > replica.term)
    )
    kind = response_kind(message.kind)
    if may_vote and replica.log.is_up_to_date(message.log_term, message.index):
        # Use the request's term: a pre-vote is granted for a future term.
        replica.send(Message(kind=kind, to=message.sender, term=message.term))
        if not is_pre_vote:
            replica.election_elapsed = 0
            replica.vote = message.sender
        return
    rejection = Message(kind=kind, to=message.sender, term=replica.term, reject=True)
    replica.send(rejection)


def on_pre_vote_response(replica: Replica, message: Message) -> None:
    """Count a pre-vote; a majority starts the real election."""
    if replica.role is not Role.PRE_CANDIDATE:
        return
    match replica.peers.count_vote(message.sender, granted=not message.reject):
        case VoteResult.WON:
            _campaign(replica, Campaign.ELECTION)
        case VoteResult.LOST:
            # Keep our term: the response may carry a future one.
            replica.become_follower(replica.term, NOBODY)
        case VoteResult.PENDING:
            pass


def on_vote_response(replica: Replica, message: Message) -> None:
    """Count a vote; a majority makes this node the leader."""
    if replica.role is not Role.CANDIDATE:
        return
    match replica.peers.count_vote(message.sender, granted=not message.reject):
        case VoteResult.WON:
            replica.become_leader()
            broadcast_append(replica)
        case VoteResult.LOST:
            replica.become_follower(replica.term, NOBODY)
        case VoteResult.PENDING:
            pass


def on_proposal(_replica: Replica, _message: Message) -> None:
    """Raise ProposalDropped: there is no leader."""
    raise ProposalDroppedError(
        "an election is in progress; retry when there is a leader"
    )


RULES: Mapping[MessageKind, Callable[[Replica, Message], None]] = {
    MessageKind.PROP: on_proposal,
    MessageKind.VOTE_RESP: on_vote_response,
    MessageKind.PRE_VOTE_RESP: on_pre_vote_response,
}
