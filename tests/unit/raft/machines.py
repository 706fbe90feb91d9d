"""Helpers that build Raft node 1; the test plays the other nodes."""

from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.ready import Ready
from clusterd.raft.replica import Role

ELECTION_TICKS = 10
CONFIG = RaftConfig(
    id=1, election_ticks=ELECTION_TICKS, heartbeat_ticks=1, pre_vote=False
)


def machine_of(
    *voters: int, casts: int = 0, config: RaftConfig = CONFIG
) -> RaftMachine:
    """Return node 1 of a new group; `casts` is its fixed random value."""
    born = Snapshot(index=1, term=1, conf_state=ConfState(voters=voters))
    return RaftMachine(config, Restored(snapshot=born), lambda _: casts)


def process_ready(machine: RaftMachine) -> Ready:
    """Process all Readys and return them merged into one."""
    entries: list[Entry] = []
    committed: list[Entry] = []
    messages: list[Message] = []
    while machine.has_ready():
        ready = machine.ready()
        entries.extend(ready.entries)
        committed.extend(ready.committed_entries)
        messages.extend(ready.messages)
        for entry in ready.committed_entries:
            if entry.kind is not EntryKind.NORMAL:
                machine.apply_change(entry)
        machine.advance(ready)
    return Ready(
        entries=tuple(entries),
        committed_entries=tuple(committed),
        messages=tuple(messages),
    )


def become_leader(machine: RaftMachine) -> None:
    """Let node 1 win with as many votes of the others as it needs."""
    machine.campaign()
    process_ready(machine)
    for voter in machine.status().conf_state.voters[1:]:
        if machine.status().role is Role.CANDIDATE:
            respond(machine, MessageKind.VOTE_RESP, sender=voter)
    process_ready(machine)
    assert machine.status().role is Role.LEADER


def respond(
    machine: RaftMachine,
    kind: MessageKind,
    *,
    index: int = 0,
    sender: int = 2,
    context: bytes = b"",
) -> None:
    """Send a response from another node, by default 2, in the current term."""
    term = machine.status().term
    message = Message(
        kind=kind, sender=sender, to=1, term=term, index=index, context=context
    )
    assert machine.step(message) is None


def kinds(ready: Ready) -> list[MessageKind]:
    """Return the kinds of all messages."""
    return [message.kind for message in ready.messages]


def log_of(*terms: int, commit: int = 1, config: RaftConfig = CONFIG) -> RaftMachine:
    """Return node 1 of three with entries of these terms, from index 2 on."""
    members = ConfState(voters=(1, 2, 3))
    restored = Restored(
        snapshot=Snapshot(index=1, term=1, conf_state=members),
        entries=tuple(
            Entry(term=term, index=index) for index, term in enumerate(terms, start=2)
        ),
        hard_state=HardState(term=terms[-1], commit=commit),
    )
    return RaftMachine(config, restored, lambda _: 0)
