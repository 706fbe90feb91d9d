"""The messages of the join protocol, and their protobuf encoding."""

from dataclasses import asdict, dataclass
from typing import TypeAlias

from clusterd.model.names import NodeName
from clusterd.wire.errors import DecodingError
from clusterd.wire.frame import PROTOCOL_MAX, PROTOCOL_MIN
from clusterd.wire.raft import parse_protobuf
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
    raft_id: int = 0
    """Set by a member that asks for a remote member's certificate under its own ID."""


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
    """Empty for a witness or remote member; `certificate` states the kind."""
    members: tuple[MemberAddress, ...]
    """The members with a log, the new one included. For a remote member: the voters."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinRefused:
    """A rejected join, with the reason and a hint."""

    reason: str
    hint: str = ""


JoinResponse: TypeAlias = JoinReply | JoinRefused


def request_to_bytes(request: JoinRequest) -> bytes:
    """Encode a join request."""
    return enrol_pb2.JoinRequest(**asdict(request)).SerializeToString()


def request_from_bytes(data: bytes) -> JoinRequest:
    """Decode a join request. Raises DecodingError."""
    wire = parse_protobuf(enrol_pb2.JoinRequest(), data, "join request")
    return JoinRequest(
        node=NodeName(wire.node),
        address=wire.address,
        request=wire.request,
        secret=wire.secret,
        protocol_min=wire.protocol_min,
        protocol_max=wire.protocol_max,
        version=wire.version,
        is_witness=wire.is_witness,
        raft_id=wire.raft_id,
    )


def response_to_bytes(response: JoinResponse) -> bytes:
    """Encode a join response."""
    if isinstance(response, JoinReply):
        wire = enrol_pb2.JoinAnswer(joined=enrol_pb2.Joined(**asdict(response)))
    else:
        wire = enrol_pb2.JoinAnswer(refused=enrol_pb2.JoinRefused(**asdict(response)))
    return wire.SerializeToString()


def response_from_bytes(data: bytes) -> JoinResponse:
    """Decode a join response. Raises DecodingError."""
    wire = parse_protobuf(enrol_pb2.JoinAnswer(), data, "join response")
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
