"""The frames on the stream between a remote member and a voter, and their encoding.

The protobuf schema is proto/clusterd/wire/v1/remotes.proto. Each direction has its own
decoder, so a voter never parses a view that a remote member sent.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import TypeAlias

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.names import NodeName
from clusterd.node.remote.messages import ToRemote, ToVoter, View
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError
from clusterd.wire.frame import (
    Hello,
    Ping,
    Pong,
    Welcome,
    hello_from_wire,
    hello_to_wire,
)
from clusterd.wire.heartbeat import (
    ack_from_wire,
    ack_to_wire,
    renew_from_wire,
    renew_to_wire,
)
from clusterd.wire.raft import parse_protobuf
from clusterd.wire.untrusted import decode_untrusted
from clusterd.wire.v1 import peers_pb2, remotes_pb2

_TO_VOTER = Codec[ToVoter](ToVoter)
_TO_REMOTE = Codec[ToRemote](ToRemote)
_VIEW = Codec[View](View)


@dataclass(frozen=True, slots=True, kw_only=True)
class ViewDelivery:
    """A view with the values of its secrets; a value of None deletes the secret.

    A secret that the voter cannot read is left out, and the remote keeps its copy.
    """

    view: View
    values: Mapping[str, str | None] = field(default_factory=dict, repr=False)


@dataclass(frozen=True, slots=True)
class Request:
    """A request with an opaque body; `number` is unique on its stream and direction."""

    number: int
    body: bytes


@dataclass(frozen=True, slots=True)
class Response:
    """The response to the `Request` with this number."""

    number: int
    body: bytes


FromRemote: TypeAlias = Hello | Ping | Renew | ToVoter | Request | Response
FromVoter: TypeAlias = (
    Welcome | Pong | RenewAck | ToRemote | ViewDelivery | Request | Response
)


def remote_frame_to_bytes(frame: FromRemote) -> bytes:
    """Return a remote member's frame as protobuf."""
    match frame:
        case Renew():
            wire = remotes_pb2.RemoteFrame(renew=renew_to_wire(frame))
        case Ping(stamp):
            wire = remotes_pb2.RemoteFrame(ping=peers_pb2.Ping(stamp=stamp))
        case Hello():
            wire = remotes_pb2.RemoteFrame(hello=hello_to_wire(frame))
        case Request() | Response():
            wire = _numbered_to_wire(frame)
        case _:
            wire = remotes_pb2.RemoteFrame(to_voter=_TO_VOTER.encode(frame))
    return wire.SerializeToString()


def remote_frame_from_bytes(data: bytes) -> FromRemote:
    """Return the frame that a remote member sent. Raises DecodingError."""
    wire = parse_protobuf(remotes_pb2.RemoteFrame(), data, "frame")
    match wire.WhichOneof("kind"):
        case "renew":
            # Reports on other nodes are not believed, and are costly to convert.
            wire.renew.ClearField("heard")
            wire.renew.ClearField("refusals")
            wire.renew.ClearField("saved")
            return renew_from_wire(wire.renew)
        case "to_voter":
            return decode_untrusted(_TO_VOTER, wire.to_voter)
        case "ping":
            return Ping(wire.ping.stamp)
        case "hello":
            return hello_from_wire(wire.hello)
        case _:
            return _numbered_from_wire(wire)


def voter_frame_to_bytes(frame: FromVoter) -> bytes:
    """Return a voter's frame as protobuf."""
    match frame:
        case RenewAck():
            wire = remotes_pb2.RemoteFrame(renew_ack=ack_to_wire(frame))
        case Pong(stamp):
            wire = remotes_pb2.RemoteFrame(pong=peers_pb2.Pong(stamp=stamp))
        case Welcome():
            wire = remotes_pb2.RemoteFrame(welcome=peers_pb2.Welcome(**asdict(frame)))
        case ViewDelivery(view=view, values=values):
            delivery = remotes_pb2.ViewDelivery(
                view=_VIEW.encode(view),
                values={name: e for name, e in values.items() if e is not None},
                deleted=[name for name, e in values.items() if e is None],
            )
            wire = remotes_pb2.RemoteFrame(view=delivery)
        case Request() | Response():
            wire = _numbered_to_wire(frame)
        case _:
            wire = remotes_pb2.RemoteFrame(to_remote=_TO_REMOTE.encode(frame))
    return wire.SerializeToString()


def voter_frame_from_bytes(data: bytes) -> FromVoter:
    """Return the frame that a voter sent. Raises DecodingError."""
    wire = parse_protobuf(remotes_pb2.RemoteFrame(), data, "frame")
    match wire.WhichOneof("kind"):
        case "renew_ack":
            return ack_from_wire(wire.renew_ack)
        case "view":
            values = {**dict.fromkeys(wire.view.deleted), **wire.view.values}
            return ViewDelivery(view=_VIEW.decode(wire.view.view), values=values)
        case "to_remote":
            return _TO_REMOTE.decode(wire.to_remote)
        case "pong":
            return Pong(wire.pong.stamp)
        case "welcome":
            node, instance = NodeName(wire.welcome.node), wire.welcome.instance
            return Welcome(node=node, instance=instance, protocol=wire.welcome.protocol)
        case _:
            return _numbered_from_wire(wire)


def _numbered_to_wire(frame: Request | Response) -> remotes_pb2.RemoteFrame:
    numbered = remotes_pb2.Numbered(number=frame.number, body=frame.body)
    if isinstance(frame, Request):
        return remotes_pb2.RemoteFrame(request=numbered)
    return remotes_pb2.RemoteFrame(response=numbered)


def _numbered_from_wire(wire: remotes_pb2.RemoteFrame) -> Request | Response:
    match kind := wire.WhichOneof("kind"):
        case "request":
            return Request(wire.request.number, wire.request.body)
        case "response":
            return Response(wire.response.number, wire.response.body)
        case _:
            raise DecodingError(f"unexpected frame type: {kind or 'unknown'}")
