"""The replicated state machine: applies committed log entries on this node."""

from dataclasses import dataclass

from clusterd.model.names import NodeName
from clusterd.node.codec import Codec
from clusterd.raft.entry import Entry, EntryKind
from clusterd.state.apply import apply, skip
from clusterd.state.command import Command, Evict, Proposal
from clusterd.state.deduplication import LATE
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply

Session = tuple[NodeName, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class Applied:
    """A committed command, the states before and after it, and its reply."""

    request: str
    command: Command
    before: Replicated
    after: Replicated
    reply: Reply
    is_duplicate: bool
    """The proposal was applied before, so this entry changed nothing."""


class StateMachine:
    """Applies committed entries in order and tracks the unapplied log tail."""

    def __init__(self, codec: Codec, state: Replicated) -> None:
        """`state` comes from the newest snapshot, or is empty."""
        self._codec = codec
        self.state = state
        self._tail: dict[int, Proposal] = {}
        """The proposals that are appended but not applied, by index."""

    def restore(self, data: bytes) -> None:
        """Replace the state with a snapshot from the leader."""
        self.state = self._codec.state_from_bytes(data)
        self._tail = {i: p for i, p in self._tail.items() if i > self.state.index}

    def replace(self, state: Replicated) -> bytes:
        """Replace the state, drop the tail, and return the snapshot data."""
        data = self._codec.state_to_bytes(state)
        self.restore(data)
        self._tail = {}
        return data

    def preview(self, entries: tuple[Entry, ...]) -> Replicated:
        """Return the state after these next entries, without changing anything."""
        state = self.state
        for entry in entries:
            if entry.data:
                proposal = self._codec.proposal_from_bytes(entry.data)
                state, _ = apply(state, entry.index, proposal)
            else:
                state = skip(state, entry.index)
        return state

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Decode entries that overwrite the log tail from their first index on.

        A voter must refuse an evicted session from this point, before it acknowledges
        the append. The lease safety argument depends on that.
        """
        if not entries:
            return
        first = entries[0].index
        self._tail = {i: p for i, p in self._tail.items() if i < first}
        for entry in entries:
            if entry.kind is EntryKind.NORMAL and entry.data:
                self._tail[entry.index] = self._codec.proposal_from_bytes(entry.data)

    def truncate_after(self, index: int) -> None:
        """Drop the tail after `index`, because a snapshot replaces the log."""
        self._tail = {i: p for i, p in self._tail.items() if i <= index}

    def requests(self) -> frozenset[str]:
        """Return the requests that are appended but not applied."""
        return frozenset(each.request for each in self._tail.values())

    def commands(self) -> list[Command]:
        """Return the commands that are appended but not applied."""
        return [each.command for each in self._tail.values()]

    def evicted(self) -> dict[Session, int]:
        """Return the log index of each appended but unapplied eviction, by session."""
        return {
            (command.node, command.session): index
            for index, proposal in self._tail.items()
            if isinstance(command := proposal.command, Evict)
        }

    def apply(self, entry: Entry) -> Applied | None:
        """Apply a committed entry; None if it has no command or is a stale retry."""
        read = self._tail.pop(entry.index, None)
        before = self.state
        if entry.index <= before.index:
            return None
        if entry.kind is not EntryKind.NORMAL or not entry.data:
            self.state = skip(before, entry.index)
            return None
        proposal = read or self._codec.proposal_from_bytes(entry.data)
        self.state, reply = apply(before, entry.index, proposal)
        if reply is LATE:
            return None
        return Applied(
            request=proposal.request,
            command=proposal.command,
            before=before,
            after=self.state,
            reply=reply,
            is_duplicate=bool(proposal.request) and _same_replies(before, self.state),
        )

    def encode(self, request: str, command: Command) -> bytes:
        """Encode a command as the data of a log entry."""
        since = self.state.index if self.state.format else 0
        proposal = Proposal(request=request, command=command, since=since)
        return self._codec.proposal_to_bytes(proposal)

    def snapshot(self) -> bytes:
        """Encode the current state as the data of a snapshot."""
        return self._codec.state_to_bytes(self.state)


def _same_replies(before: Replicated, after: Replicated) -> bool:
    """Return whether no reply was recorded, which happens only for duplicates."""
    return before.done is after.done and before.named is after.named
