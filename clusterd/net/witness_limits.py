"""Drop the proposals with which a witness could get the CA key or run a program.

`wire.peer_calls` does the same for requests. A witness remains a Raft voter, and
Raft trusts its voters: docs/explanation/trust.md says what that leaves open.
"""

from clusterd.raft.entry import EntryKind
from clusterd.raft.message import Message, MessageKind
from clusterd.state.command_table import Proposer, properties_of
from clusterd.wire.command import command_from_bytes
from clusterd.wire.errors import DecodingError


def witness_may_send(message: Message) -> bool:
    """Tell whether a witness may send this Raft message; only proposals are limited."""
    if message.kind is not MessageKind.PROP:
        return True
    try:
        return all(
            each.kind is EntryKind.NORMAL
            and properties_of(command_from_bytes(each.data).command).proposer
            is Proposer.ANY_VOTER
            for each in message.entries
        )
    except DecodingError:
        return False
