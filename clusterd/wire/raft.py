"""Convert Raft messages, entries, hard state and snapshots to and from protobuf.

The records have no version of their own: fields are only ever added, and both the
stream (in Hello) and the log store are versioned.
"""

from collections.abc import Iterable
from dataclasses import asdict
from typing import TypeVar

from google.protobuf.message import DecodeError
from google.protobuf.message import Message as Wire

from clusterd.model.lineage import Takeover, Takeovers
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.message import Message, MessageKind
from clusterd.wire.errors import DecodingError
from clusterd.wire.v1 import raft_pb2

W = TypeVar("W", bound=Wire)

_KINDS = {
    MessageKind.PROP: raft_pb2.RAFT_MESSAGE_KIND_PROP,
    MessageKind.APP: raft_pb2.RAFT_MESSAGE_KIND_APP,
    MessageKind.APP_RESP: raft_pb2.RAFT_MESSAGE_KIND_APP_RESP,
    MessageKind.VOTE: raft_pb2.RAFT_MESSAGE_KIND_VOTE,
    MessageKind.VOTE_RESP: raft_pb2.RAFT_MESSAGE_KIND_VOTE_RESP,
    MessageKind.SNAP: raft_pb2.RAFT_MESSAGE_KIND_SNAP,
    MessageKind.HEARTBEAT: raft_pb2.RAFT_MESSAGE_KIND_HEARTBEAT,
    MessageKind.HEARTBEAT_RESP: raft_pb2.RAFT_MESSAGE_KIND_HEARTBEAT_RESP,
    MessageKind.TRANSFER_LEADER: raft_pb2.RAFT_MESSAGE_KIND_TRANSFER_LEADER,
    MessageKind.TIMEOUT_NOW: raft_pb2.RAFT_MESSAGE_KIND_TIMEOUT_NOW,
    MessageKind.PRE_VOTE: raft_pb2.RAFT_MESSAGE_KIND_PRE_VOTE,
    MessageKind.PRE_VOTE_RESP: raft_pb2.RAFT_MESSAGE_KIND_PRE_VOTE_RESP,
}
"""The message kinds sent between nodes.

LOCAL_KINDS have no wire number, so a peer cannot inject them.
"""

_KINDS_BY_NUMBER = {number: kind for kind, number in _KINDS.items()}

_ENTRY_KINDS = {
    EntryKind.NORMAL: raft_pb2.ENTRY_KIND_NORMAL,
    EntryKind.CONF_CHANGE: raft_pb2.ENTRY_KIND_CONF_CHANGE,
    EntryKind.CONF_CHANGE_V2: raft_pb2.ENTRY_KIND_CONF_CHANGE_V2,
}
_ENTRY_KINDS_BY_NUMBER = {number: kind for kind, number in _ENTRY_KINDS.items()}

_MESSAGE_HEAD = 128
"""An upper bound on the bytes of a message's fixed-size fields."""


def estimate_size(message: Message) -> int:
    """Return an upper bound on the encoded size of a message, in bytes."""
    entries = sum(len(each.data) + 32 for each in message.entries)
    snapshot = 0
    if message.snapshot is not None:
        state = message.snapshot.conf_state
        members = state.voters + state.learners + state.voters_outgoing
        snapshot = len(message.snapshot.data) + 64 + 20 * len(members)
    takeovers = 58 * len(message.takeovers)
    return _MESSAGE_HEAD + entries + snapshot + len(message.context) + takeovers


def takeovers_to_wire(takeovers: Takeovers) -> list[raft_pb2.Takeover]:
    """Return the takeovers of a log as protobuf."""
    return [
        raft_pb2.Takeover(
            number=each.number,
            raft_id=each.raft_id,
            term=each.term,
            overrides=each.overrides,
            covers_term=each.covers_term,
        )
        for each in takeovers
    ]


def takeovers_from_wire(wire: Iterable[raft_pb2.Takeover]) -> Takeovers:
    """Return the takeovers in a protobuf message."""
    return tuple(
        [
            Takeover(
                number=e.number,
                raft_id=e.raft_id,
                term=e.term,
                overrides=e.overrides,
                covers_term=e.covers_term,
            )
            for e in wire
        ]
    )


def message_to_wire(message: Message) -> raft_pb2.RaftMessage:
    """Return a message as protobuf. Raises KeyError for a local kind."""
    wire = raft_pb2.RaftMessage(
        kind=_KINDS[message.kind],
        to=message.to,
        sender=message.sender,
        term=message.term,
        log_term=message.log_term,
        index=message.index,
        commit=message.commit,
        vote=message.vote,
        reject=message.reject,
        reject_hint=message.reject_hint,
        context=message.context,
    )
    if message.takeovers:
        wire.takeovers.extend(takeovers_to_wire(message.takeovers))
    if message.entries:
        wire.entries.extend(map(_entry_to_wire, message.entries))
    if message.snapshot is not None:
        wire.snapshot.CopyFrom(_snapshot_to_wire(message.snapshot))
    return wire


def message_from_wire(wire: raft_pb2.RaftMessage) -> Message:
    """Return the message. Raises DecodingError for an unknown kind."""
    kind = _KINDS_BY_NUMBER.get(wire.kind)
    if kind is None:
        raise DecodingError(f"unknown Raft message kind {wire.kind}")
    snapshot = _snapshot_from_wire(wire.snapshot) if wire.HasField("snapshot") else None
    return Message(
        kind=kind,
        to=wire.to,
        sender=wire.sender,
        term=wire.term,
        log_term=wire.log_term,
        index=wire.index,
        entries=tuple(map(_entry_from_wire, wire.entries)),
        commit=wire.commit,
        vote=wire.vote,
        snapshot=snapshot,
        reject=wire.reject,
        reject_hint=wire.reject_hint,
        context=wire.context,
        takeovers=takeovers_from_wire(wire.takeovers),
    )


def entry_to_bytes(entry: Entry) -> bytes:
    """Return an entry as the log store keeps it."""
    return _entry_to_wire(entry).SerializeToString()


def entry_from_bytes(data: bytes) -> Entry:
    """Return the entry. Raises DecodingError."""
    return _entry_from_wire(parse_protobuf(raft_pb2.Entry(), data, "Entry record"))


def hard_state_to_bytes(state: HardState) -> bytes:
    """Return the hard state as the log store keeps it."""
    return raft_pb2.HardState(
        term=state.term, vote=state.vote, commit=state.commit
    ).SerializeToString()


def hard_state_from_bytes(data: bytes) -> HardState:
    """Return the hard state. Raises DecodingError."""
    wire = parse_protobuf(raft_pb2.HardState(), data, "HardState record")
    return HardState(term=wire.term, vote=wire.vote, commit=wire.commit)


def snapshot_to_bytes(snapshot: Snapshot) -> bytes:
    """Return a snapshot as the log store keeps it."""
    return _snapshot_to_wire(snapshot).SerializeToString()


def snapshot_from_bytes(data: bytes) -> Snapshot:
    """Return the snapshot. Raises DecodingError."""
    wire = parse_protobuf(raft_pb2.Snapshot(), data, "Snapshot record")
    return _snapshot_from_wire(wire)


def parse_protobuf(wire: W, data: bytes, subject: str) -> W:
    """Fill the empty message `wire` from `data`. Raises DecodingError."""
    try:
        wire.ParseFromString(data)
    except DecodeError as error:
        raise DecodingError(f"invalid {subject}: {error}") from None
    return wire


def _entry_to_wire(entry: Entry) -> raft_pb2.Entry:
    return raft_pb2.Entry(
        term=entry.term,
        index=entry.index,
        kind=_ENTRY_KINDS[entry.kind],
        data=entry.data,
    )


def _entry_from_wire(wire: raft_pb2.Entry) -> Entry:
    kind = _ENTRY_KINDS_BY_NUMBER.get(wire.kind)
    if kind is None:
        raise DecodingError(f"unknown log entry kind {wire.kind}")
    return Entry(term=wire.term, index=wire.index, kind=kind, data=wire.data)


def _snapshot_to_wire(snapshot: Snapshot) -> raft_pb2.Snapshot:
    return raft_pb2.Snapshot(
        index=snapshot.index,
        term=snapshot.term,
        conf_state=raft_pb2.ConfState(**asdict(snapshot.conf_state)),
        data=snapshot.data,
    )


def _snapshot_from_wire(wire: raft_pb2.Snapshot) -> Snapshot:
    return Snapshot(
        index=wire.index,
        term=wire.term,
        conf_state=_conf_state_from_wire(wire.conf_state),
        data=wire.data,
    )


def _conf_state_from_wire(wire: raft_pb2.ConfState) -> ConfState:
    return ConfState(
        voters=tuple(wire.voters),
        learners=tuple(wire.learners),
        voters_outgoing=tuple(wire.voters_outgoing),
        learners_next=tuple(wire.learners_next),
        auto_leave=wire.auto_leave,
    )
