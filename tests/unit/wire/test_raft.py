"""Protobuf encoding of Raft messages and stored records."""

import pytest

from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.message import LOCAL_KINDS, Message, MessageKind
from clusterd.wire.errors import DecodingError
from clusterd.wire.raft import (
    entry_from_bytes,
    entry_to_bytes,
    estimate_size,
    hard_state_from_bytes,
    hard_state_to_bytes,
    message_from_wire,
    message_to_wire,
    snapshot_from_bytes,
    snapshot_to_bytes,
)
from clusterd.wire.v1 import raft_pb2

ENTRY = Entry(term=2, index=9, kind=EntryKind.CONF_CHANGE_V2, data=b"\x00change")
SNAPSHOT = Snapshot(
    index=8,
    term=2,
    conf_state=ConfState(
        voters=(1, 2, 3),
        learners=(5,),
        voters_outgoing=(1, 4),
        learners_next=(4,),
        auto_leave=True,
    ),
    data=b"state",
)
FULL = Message(
    kind=MessageKind.APP_RESP,
    to=1,
    sender=2,
    term=3,
    log_term=4,
    index=5,
    entries=(ENTRY, Entry(term=2, index=10)),
    commit=6,
    vote=7,
    snapshot=SNAPSHOT,
    reject=True,
    reject_hint=8,
    context=b"read",
)


@pytest.mark.parametrize("kind", sorted(set(MessageKind) - LOCAL_KINDS, key=str))
def test_every_non_local_kind_round_trips(kind: MessageKind) -> None:
    message = Message(kind=kind, to=1, sender=2, term=3)

    assert message_from_wire(message_to_wire(message)) == message


def test_every_field_round_trips() -> None:
    assert message_from_wire(message_to_wire(FULL)) == FULL


@pytest.mark.parametrize("kind", sorted(LOCAL_KINDS, key=str))
def test_local_kinds_cannot_be_encoded(kind: MessageKind) -> None:
    with pytest.raises(KeyError):
        message_to_wire(Message(kind=kind))


def test_unknown_kind_is_rejected() -> None:
    with pytest.raises(DecodingError, match="kind 0"):
        message_from_wire(raft_pb2.RaftMessage(to=1))


def test_absent_and_empty_snapshots_stay_distinct() -> None:
    empty = Message(kind=MessageKind.SNAP, snapshot=Snapshot())
    none = Message(kind=MessageKind.SNAP)

    assert message_from_wire(message_to_wire(empty)) == empty
    assert message_from_wire(message_to_wire(none)) == none


def test_entry_hard_state_and_snapshot_round_trip() -> None:
    state = HardState(term=5, vote=3, commit=4)

    assert entry_from_bytes(entry_to_bytes(ENTRY)) == ENTRY
    assert hard_state_from_bytes(hard_state_to_bytes(state)) == state
    assert snapshot_from_bytes(snapshot_to_bytes(SNAPSHOT)) == SNAPSHOT


def test_invalid_record_raises_decoding_error() -> None:
    with pytest.raises(DecodingError, match="invalid Entry record"):
        entry_from_bytes(b"\xff\xff\xff")


def test_size_estimate_is_a_close_upper_bound() -> None:
    size = len(message_to_wire(FULL).SerializeToString())

    assert size <= estimate_size(FULL) <= size + 512
