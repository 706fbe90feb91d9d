"""Encoding of join requests and responses."""

import pytest

from clusterd.model.names import NodeName
from clusterd.wire.errors import DecodingError
from clusterd.wire.join import (
    JoinRefused,
    JoinReply,
    JoinRequest,
    JoinResponse,
    MemberAddress,
    request_from_bytes,
    request_to_bytes,
    response_from_bytes,
    response_to_bytes,
)

REQUEST = JoinRequest(
    node=NodeName("node2"),
    address="10.0.0.2:7600",
    request=b"csr",
    secret=b"s" * 16,
    version="0.1.0",
)
REPLY = JoinReply(
    cluster="c",
    timing="fast",
    raft_id=2,
    certificate=b"cert",
    authority_certificate=b"ca",
    authority_key=b"key",
    members=(
        MemberAddress(node=NodeName("node1"), raft_id=1, address="10.0.0.1:7600"),
    ),
)


def test_request_round_trip() -> None:
    assert request_from_bytes(request_to_bytes(REQUEST)) == REQUEST


@pytest.mark.parametrize("answer", [REPLY, JoinRefused(reason="used", hint="new one")])
def test_response_round_trip(answer: JoinResponse) -> None:
    assert response_from_bytes(response_to_bytes(answer)) == answer


def test_invalid_bytes_raise_decoding_error() -> None:
    with pytest.raises(DecodingError):
        request_from_bytes(b"\xff")
    with pytest.raises(DecodingError):
        response_from_bytes(b"\xff")
    with pytest.raises(DecodingError, match="unknown kind"):
        response_from_bytes(b"")
