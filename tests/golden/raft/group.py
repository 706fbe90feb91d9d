"""A Raft group for the scenarios: nodes, disks and messages in flight."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from clusterd.raft.conf_change import ConfChange
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import DropReason, RaftConfig, RaftMachine, Restored
from clusterd.raft.message import (
    APPEND_THREAD,
    APPLY_THREAD,
    Message,
    MessageKind,
)
from clusterd.raft.ready import Ready
from tests.golden.raft import describe

ERRORS = {
    DropReason.LOCAL_KIND: "raft: cannot step raft local message",
    DropReason.UNKNOWN_PEER: "raft: cannot step as peer not found",
    DropReason.PROPOSAL_DROPPED: "raft proposal dropped",
}


THREADS = {APPEND_THREAD: "append", APPLY_THREAD: "apply"}


def slowest(sides: int) -> int:
    """Return the longest election timeout, so that no node campaigns by itself."""
    return sides - 1


@dataclass(slots=True, kw_only=True)
class Disk:
    """What survives a crash."""

    hard_state: HardState = field(default_factory=HardState)
    snapshot: Snapshot = field(default_factory=Snapshot)
    entries: list[Entry] = field(default_factory=list)

    def save(self, work: Ready | Message) -> None:
        """Save what a Ready, or a message to the append thread, wants saved."""
        if isinstance(work, Ready):
            self.hard_state = work.hard_state or self.hard_state
        elif work.term:
            self.hard_state = HardState(
                term=work.term, vote=work.vote, commit=work.commit
            )
        if work.snapshot is not None:
            self.snapshot = work.snapshot
            self.entries = []
        if work.entries:
            first = work.entries[0].index
            self.entries = [e for e in self.entries if e.index < first]
            self.entries.extend(work.entries)

    def compact(self, snapshot: Snapshot, first: int) -> None:
        """Take a snapshot of our own and drop the entries before `first`."""
        if snapshot.index + 1 == first or not self.entries:
            self.snapshot = snapshot
        self.entries = [entry for entry in self.entries if entry.index >= first]


class Node:
    """A Raft machine, its disk, and an application that concatenates entries."""

    def __init__(self, config: RaftConfig, start: Snapshot) -> None:
        """Begin with a snapshot, as all nodes of a new group do."""
        self.config = config
        self.disk = Disk(snapshot=start)
        self.applied = start
        restored = Restored(snapshot=start)
        self.machine = RaftMachine(config, restored, slowest)
        self.work: dict[int, deque[Message]] = {
            APPEND_THREAD: deque(),
            APPLY_THREAD: deque(),
        }
        """What the two storage threads have to do, if there are any."""

    def handle_ready(self) -> Ready:
        """Process the next Ready, or queue it for the storage threads; return it."""
        ready = self.machine.ready()
        if self.config.async_storage_writes:
            for message in ready.messages:
                if message.to in self.work:
                    self.work[message.to].append(message)
            return ready
        self.save(ready)
        self.apply(ready.committed_entries)
        self.machine.advance(ready)
        return ready

    def process(self, thread: int) -> Message | None:
        """Let a thread do the next piece of its work and return it, if there is any."""
        if not self.work[thread]:
            return None
        message = self.work[thread].popleft()
        if thread == APPEND_THREAD:
            self.save(message)
        else:
            self.apply(message.entries)
        return message

    def save(self, work: Ready | Message) -> None:
        """Save, and take over the state of a snapshot."""
        self.disk.save(work)
        self.applied = work.snapshot or self.applied

    def apply(self, entries: tuple[Entry, ...]) -> None:
        """Apply committed entries."""
        for entry in entries:
            self._apply(entry)
        if entries:
            # So that whoever is behind the log gets the newest state.
            index, data = self.applied.index, self.applied.data
            self.machine.compact(index, data, keep_tail=index)

    def _apply(self, entry: Entry) -> None:
        update, conf_state = entry.data, self.applied.conf_state
        if entry.kind is not EntryKind.NORMAL:
            update = ConfChange.from_bytes(entry.data).context
            conf_state = self.machine.apply_change(entry)
        self.applied = Snapshot(
            index=entry.index,
            term=entry.term,
            conf_state=conf_state,
            data=self.applied.data + update,
        )

    def compact(self, first_gone: int) -> None:
        """Drop the log up to an index."""
        state = self.applied
        keep = state.index - first_gone
        self.machine.compact(state.index, state.data, keep_tail=keep)
        self.disk.compact(state, first_gone + 1)


class Group:
    """All nodes, by id from 1 on, and the messages under way."""

    def __init__(self) -> None:
        self.nodes: dict[int, Node] = {}
        self.messages: list[Message] = []

    def add(self, config: RaftConfig, start: Snapshot) -> None:
        """Add a node whose id is the next one."""
        config = replace(config, id=len(self.nodes) + 1)
        self.nodes[config.id] = Node(config, start)

    def process_ready(self, node: int) -> Iterator[str]:
        """Process one node's Ready and format it."""
        ready = self.nodes[node].handle_ready()
        self.messages.extend(m for m in ready.messages if m.to not in THREADS)
        yield from describe.ready(ready)

    def process_thread(self, node: int, thread: int) -> Iterator[str]:
        """Let a storage thread of one node do one piece of work, and format that."""
        work = self.nodes[node].process(thread)
        if work is None:
            yield f"no {THREADS[thread]} work to perform"
            return
        yield "Processing:"
        yield from describe.message(replace(work, responses=()))
        yield "Responses:"
        for response in work.responses:
            yield from describe.message(response)
        self.messages.extend(work.responses)

    def deliver(
        self, to: int, kind: MessageKind | None = None, *, drop: bool = False
    ) -> Iterator[str]:
        """Deliver or drop what is under way to one node, and format that."""
        taken = [m for m in self.waiting(to, kind) if not (drop and _is_local(m))]
        self.messages = [each for each in self.messages if each not in taken]
        for message in taken:
            drawn = list(describe.message(message))
            drawn[0] = f"dropped: {drawn[0]}" if drop else drawn[0]
            yield from drawn
            if not drop:
                refusal = self.nodes[to].machine.step(message)
                if refusal is not None:
                    yield ERRORS[refusal]

    def waiting(self, to: int, kind: MessageKind | None = None) -> list[Message]:
        """Return what is under way to one node."""
        return [
            message
            for message in self.messages
            if message.to == to and kind in {None, message.kind}
        ]

    def stabilize(self, nodes: list[int]) -> Iterator[str]:
        """Process Readys and messages until these nodes are idle."""
        is_busy = True
        while is_busy:
            is_busy = False
            for node in nodes:
                if self.nodes[node].machine.has_ready():
                    is_busy = True
                    yield f"> {node} handling Ready"
                    yield from indent(self.process_ready(node))
            for node in nodes:
                if self.waiting(node):
                    is_busy = True
                    yield f"> {node} receiving messages"
                    yield from indent(self.deliver(node))
            for thread, name in THREADS.items():
                for node in nodes:
                    if self.nodes[node].work[thread]:
                        is_busy = True
                        yield f"> {node} processing {name} thread"
                    while self.nodes[node].work[thread]:
                        yield from indent(self.process_thread(node, thread))


def _is_local(message: Message) -> bool:
    """Whether it never leaves its node, so that it cannot get lost."""
    return message.sender == message.to or message.sender in THREADS


def indent(lines: Iterator[str]) -> Iterator[str]:
    """Move lines to the right."""
    return (f"  {line}" for line in lines)


def start_of(index: int, data: str, voters: ConfState) -> Snapshot:
    """Return the snapshot a new group begins with; nothing at all for a joiner."""
    term = 1 if index else 0
    return Snapshot(index=index, term=term, conf_state=voters, data=data.encode())
