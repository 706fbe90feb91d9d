"""Property tests: every value that a serialized type allows round-trips unchanged.

The strategies are derived from the types, so new fields are covered automatically.
"""

import json
from contextlib import suppress
from typing import Any, assert_never

import pytest
from hypothesis import given
from hypothesis import strategies as st

from clusterd.executor.inputs import Input
from clusterd.membership.heartbeat import LinkMessage
from clusterd.model.cluster import ClusterState
from clusterd.model.lineage import Takeover
from clusterd.model.transition import Transition
from clusterd.node.state_machine import Conversion
from clusterd.raft.entry import ConfState, Entry, HardState, Snapshot
from clusterd.raft.message import LOCAL_KINDS, Message, MessageKind
from clusterd.safety.timing import PROFILES, Timing
from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.wire import reflect
from clusterd.wire.codec import Codec, decode
from clusterd.wire.command import (
    command_from_bytes,
    command_to_bytes,
    state_from_bytes_in_steps,
    state_to_bytes,
    state_to_bytes_in_steps,
)
from clusterd.wire.errors import WireError
from clusterd.wire.frame import RaftBatch, frame_from_bytes, frame_to_bytes
from clusterd.wire.incremental import decode_in_steps
from clusterd.wire.raft import (
    entry_from_bytes,
    entry_to_bytes,
    estimate_size,
    hard_state_from_bytes,
    hard_state_to_bytes,
    snapshot_from_bytes,
    snapshot_to_bytes,
)

NUMBERS = st.integers(0, 2**63 - 1)
TEXTS = st.text(st.characters(codec="utf-8"), max_size=8)
WILD_TEXTS = st.text(st.characters(), max_size=8)  # Lone surrogates too.
FLOATS = st.floats(allow_nan=False, allow_infinity=False)


def values_of(kind: object, texts: st.SearchStrategy[str] = WILD_TEXTS) -> Any:
    """Return a strategy for every value the type allows."""
    if kind is Timing:  # It validates its fields.
        return st.sampled_from(list(PROFILES.values()))
    shape = reflect.shape_of(kind)
    match shape:
        case reflect.Scalar(type):
            plain = {str: texts, int: NUMBERS, float: FLOATS, bool: st.booleans()}
            return plain[type]
        case reflect.Binary():
            return st.binary(max_size=8)
        case reflect.Choice(type):
            return st.sampled_from(list(type))
        case reflect.Sequence(element):
            return st.lists(values_of(element, texts), max_size=2).map(tuple)
        case reflect.Row(elements):
            return st.tuples(*(values_of(each, texts) for each in elements))
        case reflect.Collection(element):
            return st.frozensets(values_of(element, texts), max_size=2)
        case reflect.Table(key, value):
            pair = values_of(key, texts), values_of(value, texts)
            return st.dictionaries(*pair, max_size=2)
        case reflect.Alternatives(members, optional):
            some = [_deferred(each, texts) for each in members]
            return st.one_of(*([st.none()] if optional else []), *some)
        case reflect.Record(type, fields):
            arguments = {each.name: values_of(each.type, texts) for each in fields}
            return st.builds(type, **arguments)
        case _:
            assert_never(shape)


def _deferred(kind: object, texts: st.SearchStrategy[str]) -> Any:
    # A union may contain itself.
    return st.deferred(lambda: values_of(kind, texts))


WIRE_KINDS = st.sampled_from(sorted(set(MessageKind) - LOCAL_KINDS, key=str))
MESSAGES = st.builds(
    Message,
    kind=WIRE_KINDS,
    to=NUMBERS,
    sender=NUMBERS,
    term=NUMBERS,
    log_term=NUMBERS,
    index=NUMBERS,
    entries=st.lists(values_of(Entry), max_size=3).map(tuple),
    commit=NUMBERS,
    vote=NUMBERS,
    snapshot=st.none() | values_of(Snapshot),
    reject=st.booleans(),
    reject_hint=NUMBERS,
    context=st.binary(max_size=8),
    takeovers=st.lists(
        st.builds(Takeover, number=NUMBERS, raft_id=NUMBERS, term=NUMBERS), max_size=2
    ).map(tuple),
)


@given(values_of(Proposal))
def test_every_command_round_trips(proposal: Proposal) -> None:
    assert command_from_bytes(command_to_bytes(proposal)) == proposal


def assert_round_trip(codec: Codec[Any], value: object) -> None:
    """Assert that the value round-trips and that its encoding is canonical."""
    data = codec.encode(value)

    assert codec.decode(data) == value
    assert codec.encode(codec.decode(data)) == data


REPLICATED = Codec[Replicated](Replicated)
CLUSTER_STATES = Codec[ClusterState](ClusterState)
TRANSITIONS = Codec[Transition](Transition)
REPLIES = Codec[Reply](Reply)
INPUTS = Codec[Input](Input)


@given(values_of(Replicated))
def test_every_state_round_trips_canonically(state: Replicated) -> None:
    assert_round_trip(REPLICATED, state)
    data = Conversion(state_to_bytes_in_steps(state)).result
    assert data is not None
    assert REPLICATED.decode(data[len(b"1.0 ") :]) == state
    assert Conversion(decode_in_steps(Replicated, data[len(b"1.0 ") :])).result == state
    with suppress(UnicodeEncodeError):  # A surrogate escapes only its own piece.
        json.dumps(REPLICATED.to_data(state), ensure_ascii=False).encode()
        assert data == state_to_bytes(state)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (b'{"status":{"history":{"a":{}}}}', "requires field `instance`"),
        (b'{"members":[],"colour":1}', "no field `colour`"),
        (b'{"members":{}}', "a list expected"),
        (b'{"index":1}}', "not JSON"),
        (b'{"users":[', "not JSON"),
    ],
)
def test_damaged_snapshot_is_explained_when_decoded_in_steps(
    body: bytes, message: str
) -> None:
    with pytest.raises(WireError, match=message):
        Conversion(state_from_bytes_in_steps(b"1.0 " + body))


@given(values_of(ClusterState) | values_of(Transition))
def test_scheduler_input_and_output_round_trip(
    value: ClusterState | Transition,
) -> None:
    codec = CLUSTER_STATES if isinstance(value, ClusterState) else TRANSITIONS

    assert_round_trip(codec, value)


@given(values_of(Reply))
def test_every_reply_round_trips(reply: Reply) -> None:
    assert_round_trip(REPLIES, reply)


@given(values_of(Input))
def test_every_executor_input_round_trips(value: Input) -> None:
    assert_round_trip(INPUTS, value)


@given(values_of(LinkMessage, TEXTS))
def test_every_heartbeat_round_trips(message: LinkMessage) -> None:
    assert frame_from_bytes(frame_to_bytes(message)) == message


@given(st.lists(MESSAGES, max_size=3).map(tuple))
def test_every_raft_batch_round_trips(messages: tuple[Message, ...]) -> None:
    batch = RaftBatch(messages)

    data = frame_to_bytes(batch)

    assert frame_from_bytes(data) == batch
    assert len(data) <= 16 + sum(estimate_size(each) + 8 for each in messages)


def test_message_strategy_covers_every_field() -> None:
    """`MESSAGES` lists the fields by hand; `responses` is never sent."""
    shape = reflect.shape_of(Message)

    assert isinstance(shape, reflect.Record)
    assert len([each for each in shape.fields if each.name != "responses"]) == 14


@given(values_of(Entry), values_of(HardState), values_of(Snapshot))
def test_stored_raft_records_round_trip(
    entry: Entry, state: HardState, snapshot: Snapshot
) -> None:
    assert entry_from_bytes(entry_to_bytes(entry)) == entry
    assert hard_state_from_bytes(hard_state_to_bytes(state)) == state
    assert snapshot_from_bytes(snapshot_to_bytes(snapshot)) == snapshot


@given(st.binary(max_size=64))
def test_arbitrary_bytes_raise_only_wire_errors(data: bytes) -> None:
    for read in (frame_from_bytes, command_from_bytes):
        try:
            read(data)
        except WireError:
            continue


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | FLOATS | TEXTS,
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(TEXTS | st.sampled_from(["@", "command", "request"]), inner)
    ),
    max_leaves=6,
)


@given(json_values)
def test_arbitrary_json_raises_only_wire_errors(data: object) -> None:
    try:
        command_from_bytes(b"1.0 " + json.dumps(data).encode())
    except WireError:
        return
    raise AssertionError("random JSON was taken for a command")


def test_snapshot_strategy_covers_the_voter_configuration() -> None:
    shape = reflect.shape_of(Snapshot)

    assert isinstance(shape, reflect.Record)
    assert ConfState in {each.type for each in shape.fields}


def test_value_that_its_type_rejects_is_a_wire_error():
    data = b'{"name": "x", "heartbeat": 1.0, "loss": 1.0, "lease": 2.0}'

    with pytest.raises(WireError, match="invalid Timing"):
        decode(Timing, data)
