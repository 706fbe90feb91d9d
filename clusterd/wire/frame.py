"""The frames on peer streams (handshake, ping, heartbeat, Raft) and their encoding.

The protobuf schema is proto/clusterd/wire/v1/peers.proto.
"""

from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from typing import TypeAlias, assert_never

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.lineage import Lineage
from clusterd.model.names import NodeName
from clusterd.raft.message import Message
from clusterd.wire.errors import DecodingError
from clusterd.wire.heartbeat import (
    ack_from_wire,
    ack_to_wire,
    lineage_from_wire,
    lineage_to_wire,
    renew_from_wire,
    renew_to_wire,
)
from clusterd.wire.raft import message_from_wire, message_to_wire, parse_protobuf
from clusterd.wire.v1 import peers_pb2

PROTOCOL_MIN = 1
PROTOCOL_MAX = 2
"""The supported protocol range. A stream uses the newest common version."""
PROTOCOL_SHARED = 2
"""From this version, one gRPC message may hold several frames."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Hello:
    """The first frame: the caller's name, daemon instance and protocol range."""

    node: NodeName
    instance: str
    protocol_min: int = PROTOCOL_MIN
    protocol_max: int = PROTOCOL_MAX
    lineage: Lineage | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Welcome:
    """The response to Hello: the server's identity and the chosen protocol."""

    node: NodeName
    instance: str
    protocol: int
    ticket: bytes = field(default=b"", repr=False)
    """On a heartbeat stream: what the caller needs for `net.datagrams`."""


@dataclass(frozen=True, slots=True)
class Ping:
    """A keepalive; `stamp` is the sender's clock and is echoed in the Pong."""

    stamp: float


@dataclass(frozen=True, slots=True)
class Pong:
    """The response to a Ping."""

    stamp: float


@dataclass(frozen=True, slots=True)
class RaftBatch:
    """Raft messages that were queued together, in order."""

    messages: tuple[Message, ...]


Frame: TypeAlias = Hello | Welcome | Ping | Pong | Renew | RenewAck | RaftBatch


def common_protocol(hello: Hello) -> int | None:
    """Return the newest protocol version that both sides support, or None."""
    newest = min(PROTOCOL_MAX, hello.protocol_max)
    return newest if newest >= max(PROTOCOL_MIN, hello.protocol_min) else None


def frame_to_bytes(frame: Frame) -> bytes:
    """Return a frame as protobuf."""
    return _to_wire(frame).SerializeToString()


def frames_to_bytes(frames: Sequence[Frame]) -> bytes:
    """Return frames as one message; more than one need `PROTOCOL_SHARED`."""
    wire = _to_wire(frames[0])
    if len(frames) > 1:
        wire.following.extend(map(_to_wire, frames[1:]))
    return wire.SerializeToString()


def _to_wire(frame: Frame) -> peers_pb2.Frame:
    match frame:
        case Renew():
            return peers_pb2.Frame(renew=renew_to_wire(frame))
        case RenewAck():
            return peers_pb2.Frame(renew_ack=ack_to_wire(frame))
        case RaftBatch(messages):
            batch = peers_pb2.RaftBatch(messages=map(message_to_wire, messages))
            return peers_pb2.Frame(raft=batch)
        case Ping(stamp):
            return peers_pb2.Frame(ping=peers_pb2.Ping(stamp=stamp))
        case Pong(stamp):
            return peers_pb2.Frame(pong=peers_pb2.Pong(stamp=stamp))
        case Hello():
            return peers_pb2.Frame(hello=hello_to_wire(frame))
        case Welcome():
            return peers_pb2.Frame(welcome=peers_pb2.Welcome(**asdict(frame)))
        case _:
            assert_never(frame)


def frame_from_bytes(data: bytes) -> Frame:
    """Return the frame. Raises DecodingError."""
    return _from_wire(parse_protobuf(peers_pb2.Frame(), data, "frame"))


def frames_from_bytes(data: bytes) -> list[Frame]:
    """Return all frames of a message. Raises DecodingError."""
    wire = parse_protobuf(peers_pb2.Frame(), data, "frame")
    return [_from_wire(wire), *map(_from_wire, wire.following)]


def hello_to_wire(hello: Hello) -> peers_pb2.Hello:
    """Encode the first frame of a stream."""
    return peers_pb2.Hello(
        node=hello.node,
        instance=hello.instance,
        protocol_min=hello.protocol_min,
        protocol_max=hello.protocol_max,
        lineage=lineage_to_wire(hello.lineage),
    )


def hello_from_wire(wire: peers_pb2.Hello) -> Hello:
    """Decode the first frame of a stream."""
    return Hello(
        node=NodeName(wire.node),
        instance=wire.instance,
        protocol_min=wire.protocol_min,
        protocol_max=wire.protocol_max,
        lineage=lineage_from_wire(wire),
    )


def _from_wire(wire: peers_pb2.Frame) -> Frame:
    match wire.WhichOneof("kind"):
        case "renew":
            return renew_from_wire(wire.renew)
        case "renew_ack":
            return ack_from_wire(wire.renew_ack)
        case "raft":
            return RaftBatch(tuple(map(message_from_wire, wire.raft.messages)))
        case "ping":
            return Ping(wire.ping.stamp)
        case "pong":
            return Pong(wire.pong.stamp)
        case "hello":
            return hello_from_wire(wire.hello)
        case "welcome":
            return Welcome(
                node=NodeName(wire.welcome.node),
                instance=wire.welcome.instance,
                protocol=wire.welcome.protocol,
                ticket=wire.welcome.ticket,
            )
        case _:
            raise DecodingError("unknown frame type in a peer message")
