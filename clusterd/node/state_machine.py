"""The replicated state as this node has it, and who waits for which request."""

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
    """One committed command, what it changed, and the reply to its request."""

    request: str
    command: Command
    before: Replicated
    after: Replicated
    reply: Reply
    is_duplicate: bool
    """An earlier copy of the proposal was applied: this one changed nothing."""


class StateMachine:
    """Applies committed entries in order; knows the evictions still in the tail."""

    def __init__(self, codec: Codec, state: Replicated) -> None:
        """Begin with the state of the newest snapshot (or an empty one)."""
        self._codec = codec
        self.state = state
        self._tail: dict[int, Proposal] = {}
        """What is appended and not applied, by index."""

    def restore(self, data: bytes) -> None:
        """Replace everything by a snapshot from the leader."""
        self.state = self._codec.state_from_bytes(data)
        self._tail = {i: p for i, p in self._tail.items() if i > self.state.index}

    def replace(self, state: Replicated) -> bytes:
        """Go on from `state`, whatever was appended; return it as a snapshot's data."""
        data = self._codec.state_to_bytes(state)
        self.restore(data)
        self._tail = {}
        return data

    def preview(self, entries: tuple[Entry, ...]) -> Replicated:
        """Return what the state would be after these entries, which come next."""
        state = self.state
        for entry in entries:
            if entry.data:
                proposal = self._codec.proposal_from_bytes(entry.data)
                state, _ = apply(state, entry.index, proposal)
            else:
                state = skip(state, entry.index)
        return state

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Read entries that replace the tail of the log.

        A voter refuses an evicted session from here on, before it acknowledges
        the append: that is what makes the lease inequality hold.
        """
        if not entries:
            return
        first = entries[0].index
        self._tail = {i: p for i, p in self._tail.items() if i < first}
        for entry in entries:
            if entry.kind is EntryKind.NORMAL and entry.data:
                self._tail[entry.index] = self._codec.proposal_from_bytes(entry.data)

    def truncate_after(self, index: int) -> None:
        """Forget what was appended behind `index`: a snapshot takes its place."""
        self._tail = {i: p for i, p in self._tail.items() if i <= index}

    def requests(self) -> frozenset[str]:
        """Return the requests that are appended but not applied."""
        return frozenset(each.request for each in self._tail.values())

    def commands(self) -> list[Command]:
        """Return the commands that are appended but not applied."""
        return [each.command for each in self._tail.values()]

    def evicted(self) -> dict[Session, int]:
        """Return the sessions whose eviction is appended but not applied.

        Each with the index of the entry that evicts it.
        """
        return {
            (command.node, command.session): index
            for index, proposal in self._tail.items()
            if isinstance(command := proposal.command, Evict)
        }

    def apply(self, entry: Entry) -> Applied | None:
        """Apply one committed entry; None if it carries no command, or a late copy."""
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
        """Return an entry's data for a command."""
        since = self.state.index if self.state.format else 0
        proposal = Proposal(request=request, command=command, since=since)
        return self._codec.proposal_to_bytes(proposal)

    def snapshot(self) -> bytes:
        """Return the present state as a snapshot's data."""
        return self._codec.state_to_bytes(self.state)


def _same_replies(before: Replicated, after: Replicated) -> bool:
    """Tell whether nothing was answered: each reply is kept, the first time."""
    return before.done is after.done and before.named is after.named
