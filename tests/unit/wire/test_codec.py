"""The JSON codec: canonical encoding and strict decoding."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import NewType, TypeAlias

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone, Group, Meta, Primitive, Resource, Role
from clusterd.model.result import ExitCode, OperationResult
from clusterd.wire.codec import Codec, decode, encode, from_data, to_data
from clusterd.wire.errors import DecodingError

Metres = NewType("Metres", float)


class Colour(Enum):
    """An enum."""

    RED = "red"
    BLUE = "blue"


@dataclass(frozen=True, slots=True)
class Leaf:
    """One of two members of a union."""

    colour: Colour


@dataclass(frozen=True, slots=True)
class Branch:
    """A recursive union member."""

    left: "Tree"
    right: "Tree"


Tree: TypeAlias = Leaf | Branch


@dataclass(frozen=True, slots=True, kw_only=True)
class Everything:
    """One field of each kind the codec knows."""

    name: str
    height: Metres
    count: int = 0
    is_big: bool = False
    raw: bytes = b""
    role: Role | None = None
    pair: tuple[int, str] = (0, "")
    trees: tuple[Tree, ...] = ()
    seen: frozenset[str] = frozenset()
    texts: Mapping[NodeName, float] = field(default_factory=dict)
    by_pair: Mapping[tuple[NodeName, int], str] = field(default_factory=dict)
    either: int | str = 0


FULL = Everything(
    name="x",
    height=Metres(1.5),
    count=-3,
    is_big=True,
    raw=b"\x00\xff",
    role=Role.PROMOTED,
    pair=(1, "one"),
    trees=(Leaf(Colour.RED), Branch(Leaf(Colour.RED), Leaf(Colour.BLUE))),
    seen=frozenset({"b", "a"}),
    texts={NodeName("n2"): 2.0, NodeName("n1"): 1.0},
    by_pair={(NodeName("n"), 2): "two", (NodeName("n"), 1): "one"},
    either="text",
)

VIP = Primitive(
    name=ResourceName("vip"),
    agent=AgentName("ocf", "clusterd", "VIP"),
    params={"ip": "10.0.0.1"},
    meta=Meta(priority=5),
)


def decoding_error(kind: type, data: object) -> DecodingError:
    """Return the error that decoding `data` raises."""
    with pytest.raises(DecodingError) as caught:
        from_data(kind, data)
    return caught.value


def test_every_field_type_round_trips() -> None:
    data = encode(FULL, Everything)

    back = decode(Everything, data)

    assert back == FULL


def test_defaults_are_omitted() -> None:
    value = Everything(name="x", height=Metres(1.0))

    data = to_data(value, Everything)

    assert data == {"name": "x", "height": 1.0}


def test_equal_values_have_equal_bytes() -> None:
    forwards = Everything(
        name="x", height=Metres(1), texts={NodeName("a"): 1, NodeName("b"): 2}
    )
    backwards = Everything(
        name="x", height=Metres(1.0), texts={NodeName("b"): 2.0, NodeName("a"): 1.0}
    )

    assert encode(forwards, Everything) == encode(backwards, Everything)


def test_union_members_are_tagged_with_their_class_name() -> None:
    codec = Codec[Tree](Branch | Leaf)

    text = codec.encode(Leaf(Colour.BLUE))

    assert json.loads(text) == {"@": "Leaf", "colour": "blue"}


def test_configuration_with_nested_resources_round_trips() -> None:
    group = Group(name=ResourceName("g"), members=(VIP,))
    clone: Resource = Clone(name=ResourceName("c"), child=group, maximum=3)
    configuration = Configuration(resources=(VIP, clone))

    back = decode(Configuration, encode(configuration, Configuration))

    assert back == configuration


def test_surrogate_escapes_round_trip_as_valid_json() -> None:
    output = b"caf\xe9".decode(errors="surrogateescape")
    value = Everything(name=output, height=Metres(0.0))

    data = encode(value, Everything)

    assert decode(Everything, data) == value
    assert json.loads(data.decode("utf-8"))["name"] == output


def test_valid_utf8_is_not_escaped() -> None:
    data = encode(Everything(name="Köln", height=Metres(0.0)), Everything)

    assert "Köln".encode() in data


def test_infinity_cannot_be_encoded() -> None:
    value = Everything(name="x", height=Metres(float("inf")))

    with pytest.raises(ValueError, match="JSON compliant"):
        encode(value, Everything)


def test_int_enum_is_decoded_as_its_member() -> None:
    result = OperationResult(
        operation_id="1",
        node=NodeName("n"),
        instance="vip",  # type: ignore[arg-type]
        operation="monitor",
        code=ExitCode.NOT_RUNNING,
    )

    back = decode(OperationResult, encode(result, OperationResult))

    assert back.code is ExitCode.NOT_RUNNING


@pytest.mark.parametrize(
    ("data", "place", "cause"),
    [
        ({"height": 1.0}, "the root", "requires field `name`"),
        ({"name": 1, "height": 1.0}, "name", "str expected, int found"),
        ({"name": "x", "height": "1"}, "height", "number expected, str found"),
        ({"name": "x", "height": True}, "height", "number expected, bool found"),
        ({"name": "x", "height": 1, "count": 1.5}, "count", "int expected"),
        ({"name": "x", "height": 1, "count": True}, "count", "int expected"),
        ({"name": "x", "height": 1, "role": "king"}, "role", "not a valid Role"),
        ({"name": "x", "height": 1, "pair": [1]}, "pair", "2 elements expected"),
        ({"name": "x", "height": 1, "pair": [1, 2]}, "pair[1]", "str expected"),
        ({"name": "x", "height": 1, "raw": "?"}, "raw", "not base64"),
        ({"name": "x", "height": 1, "trees": {}}, "trees", "a list expected"),
        ({"name": "x", "height": 1, "texts": []}, "texts", "an object expected"),
        ({"name": "x", "height": 1, "texts": {"n1": "1"}}, "texts.n1", "number"),
        ({"name": "x", "height": 1, "either": 1.5}, "either", "found"),
        ({"name": "x", "height": 1, "new": 1}, "the root", "no field `new`"),
        ([], "the root", "an object expected, a list found"),
        (None, "the root", "an object expected, null found"),
    ],
)
def test_invalid_data_is_rejected_with_its_location(
    data: object, place: str, cause: str
) -> None:
    error = decoding_error(Everything, data)

    assert error.location == place
    assert cause in error.cause


def test_error_shows_the_path_to_a_nested_value() -> None:
    data = {"trees": [{"@": "Leaf", "colour": "red"}, {"@": "Leaf", "colour": "pink"}]}

    error = decoding_error(Everything, {"name": "x", "height": 1, **data})

    assert str(error) == (
        "trees[1].colour: 'pink' is not a valid Colour; expected one of: red, blue"
    )


@pytest.mark.parametrize("tag", [{}, {"@": "Root"}, {"@": 1}, {"@": None}])
def test_union_without_a_known_tag_is_rejected(tag: dict[str, object]) -> None:
    data = {"name": "x", "height": 1, "trees": [{**tag, "colour": "red"}]}

    error = decoding_error(Everything, data)

    assert error.location == "trees[0]"
    assert "Branch, Leaf" in error.cause


def test_invalid_json_raises_decoding_error() -> None:
    with pytest.raises(DecodingError, match="not JSON"):
        decode(Everything, b"{")


def test_deeply_nested_json_raises_decoding_error() -> None:
    with pytest.raises(DecodingError, match="not JSON"):
        decode(Everything, b"[" * 100_000)


def test_unknown_field_raises_decoding_error() -> None:
    with pytest.raises(DecodingError, match="no field `shade`"):
        Codec[Leaf](Leaf).decode(b'{"colour":"red","shade":3}')


@pytest.mark.parametrize("kind", [dict, list[int], object, tuple[object, ...]])
def test_unsupported_type_is_rejected_when_the_codec_is_created(kind: object) -> None:
    with pytest.raises(TypeError, match="does not support"):
        Codec[object](kind)


def test_ambiguous_union_is_rejected() -> None:
    with pytest.raises(TypeError, match="cannot be told apart"):
        Codec[object](tuple[int, ...] | frozenset[int])
