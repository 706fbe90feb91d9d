"""The messages of the join protocol, and their protobuf encoding."""

from dataclasses import dataclass
from typing import TypeAlias

from google.protobuf.message import DecodeError

from clusterd.model.names import NodeName
from clusterd.wire.errors import DecodingError
from clusterd.wire.frame import PROTOCOL_MAX, PROTOCOL_MIN
from clusterd.wire.v1 import enrol_pb2


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinRequest:
    """A request to become the member `node`, reachable at `address`."""

    node: NodeName
    address: str
    request: bytes
    """Certificate signing request, PEM."""
    secret: bytes
    version: str = ""
    is_witness: bool = False
    protocol_min: int = PROTOCOL_MIN
    protocol_max: int = PROTOCOL_MAX


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberAddress:
    """The name, Raft ID and address of a member, for a joining node."""

    node: NodeName
    raft_id: int
    address: str


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinReply:
    """An accepted join: the new member's settings and certificates (PEM)."""

    cluster: str
    timing: str
    """Name of the timing profile."""
    raft_id: int
    certificate: bytes
    authority_certificate: bytes
    authority_key: bytes
    members: tuple[MemberAddress, ...]
    """All members, the new one included."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinRefused:
    """A rejected join, with the reason and a hint."""

    reason: str
    hint: str = ""


JoinResponse: TypeAlias = JoinReply | JoinRefused


def request_to_bytes(request: JoinRequest) -> bytes:
    """Encode a join request."""
    return enrol_pb2.JoinRequest(
        node=request.node,
        address=request.address,
        request=request.request,
        secret=request.secret,
        protocol_min=request.protocol_min,
        protocol_max=request.protocol_max,
        version=request.version,
        is_witness=request.is_witness,
    ).SerializeToString()


def request_from_bytes(data: bytes) -> JoinRequest:
    """Decode a join request. Raises DecodingError."""
    try:
        wire = enrol_pb2.JoinRequest.FromString(data)
    except DecodeError as error:
        raise DecodingError(f"invalid join request: {error}") from None
    return JoinRequest(
        node=NodeName(wire.node),
        address=wire.address,
        request=wire.request,
        secret=wire.secret,
        protocol_min=wire.protocol_min,
        protocol_max=wire.protocol_max,
        version=wire.version,
        is_witness=wire.is_witness,
    )


def response_to_bytes(response: JoinResponse) -> bytes:
    """Encode a join response."""
    return _response_to_wire(response).SerializeToString()


def _response_to_wire(response: JoinResponse) -> enrol_pb2.JoinAnswer:
    match response:
        case JoinReply():
            return enrol_pb2.JoinAnswer(joined=_joined(response))
        case JoinRefused(reason=reason, hint=hint):
            refused = enrol_pb2.JoinRefused(reason=reason, hint=hint)
            return enrol_pb2.JoinAnswer(refused=refused)


def _joined(reply: JoinReply) -> enrol_pb2.Joined:
    members = [
        enrol_pb2.Neighbour(node=m.node, raft_id=m.raft_id, address=m.address)
        for m in reply.members
    ]
    return enrol_pb2.Joined(
        cluster=reply.cluster,
        timing=reply.timing,
        raft_id=reply.raft_id,
        certificate=reply.certificate,
        authority_certificate=reply.authority_certificate,
        authority_key=reply.authority_key,
        members=members,
    )


def response_from_bytes(data: bytes) -> JoinResponse:
    """Decode a join response. Raises DecodingError."""
    try:
        wire = enrol_pb2.JoinAnswer.FromString(data)
    except DecodeError as error:
        raise DecodingError(f"invalid join response: {error}") from None
    match wire.WhichOneof("kind"):
        case "joined":
            return _reply(wire.joined)
        case "refused":
            return JoinRefused(reason=wire.refused.reason, hint=wire.refused.hint)
        case _:
            raise DecodingError("unknown kind of join response")


def _reply(wire: enrol_pb2.Joined) -> JoinReply:
    members = (
        MemberAddress(node=NodeName(m.node), raft_id=m.raft_id, address=m.address)
        for m in wire.members
    )
    return JoinReply(
        cluster=wire.cluster,
        timing=wire.timing,
        raft_id=wire.raft_id,
        certificate=wire.certificate,
        authority_certificate=wire.authority_certificate,
        authority_key=wire.authority_key,
        members=tuple(members),
    )
