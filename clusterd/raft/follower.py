"""Message handlers of a Raft follower: accept the leader's log, forward requests.

A candidate that hears from the leader of its term uses the same handlers.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace

from clusterd.raft.candidate import Campaign, try_campaign
from clusterd.raft.entry import NOBODY, Snapshot
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.replica import ProposalDroppedError, Replica, Role
from clusterd.raft.snapshot import install_snapshot

Rule = Callable[[Replica, Message], None]


def on_append(replica: Replica, message: Message) -> None:
    """Append the leader's entries, or reject them with a hint."""
    log = replica.log
    response = Message(kind=MessageKind.APP_RESP, to=message.sender)
    if message.index < log.committed:
        replica.send(replace(response, index=log.committed))
        return
    if log.maybe_append((message.log_term, message.index), message.entries):
        last = message.index + len(message.entries)
        before = log.committed
        # Commit only entries that this message shows to match the leader's log.
        log.commit_to(min(message.commit, last))
        is_news = log.committed > before and not message.entries
        if replica.config.acks_commit_updates or not is_news:
            replica.send(replace(response, index=last))
        return
    hint = min(message.index, log.last_index)
    hint, hint_term = log.find_conflict_by_term(hint, message.log_term)
    replica.send(
        replace(
            response,
            index=message.index,
            reject=True,
            reject_hint=hint,
            log_term=hint_term,
        )
    )


def on_heartbeat(replica: Replica, message: Message) -> None:
    """Update the commit index and respond."""
    replica.log.commit_to(message.commit)
    response = Message(
        kind=MessageKind.HEARTBEAT_RESP,
        to=message.sender,
        sender=replica.id,
        term=replica.term,
    )
    replica.send(response)


def on_snapshot(replica: Replica, message: Message) -> None:
    """Install the leader's snapshot if it is ahead of the log, and respond."""
    log = replica.log
    is_taken = install_snapshot(replica, message.snapshot or Snapshot())
    index = log.last_index if is_taken else log.committed
    replica.send(Message(kind=MessageKind.APP_RESP, to=message.sender, index=index))


def _from_leader(rule: Rule) -> Rule:
    def obey(replica: Replica, message: Message) -> None:
        if replica.role is not Role.FOLLOWER:
            replica.become_follower(message.term, message.sender)
        replica.election_elapsed = 0
        replica.leader = message.sender
        rule(replica, message)

    return obey


def on_proposal(replica: Replica, message: Message) -> None:
    """Forward proposals to the leader; raises ProposalDroppedError without one."""
    if replica.leader == NOBODY:
        raise ProposalDroppedError("no Raft leader is known")
    _forward(replica, message)


def forward_to_leader(replica: Replica, message: Message) -> None:
    """Forward a message to the leader, or drop it if none is known."""
    if replica.leader != NOBODY:
        _forward(replica, message)


def _forward(replica: Replica, message: Message) -> None:
    replica.send(replace(message, to=replica.leader))


def on_timeout_now(replica: Replica, _message: Message) -> None:
    """Campaign immediately for a leadership transfer.

    Pre-vote is skipped, because this node is not returning from a partition.
    """
    try_campaign(replica, Campaign.TRANSFER)


def on_forget_leader(replica: Replica, _message: Message) -> None:
    """Forget the leader, so that this node can vote before the leader lease ends."""
    replica.leader = NOBODY


LEADER_MESSAGE_RULES: Mapping[MessageKind, Rule] = {
    MessageKind.APP: _from_leader(on_append),
    MessageKind.HEARTBEAT: _from_leader(on_heartbeat),
    MessageKind.SNAP: _from_leader(on_snapshot),
}
"""Handlers for leader-only messages, which make a candidate a follower."""

RULES: Mapping[MessageKind, Rule] = {
    **LEADER_MESSAGE_RULES,
    MessageKind.PROP: on_proposal,
    MessageKind.TRANSFER_LEADER: forward_to_leader,
    MessageKind.TIMEOUT_NOW: on_timeout_now,
    MessageKind.FORGET_LEADER: on_forget_leader,
}
