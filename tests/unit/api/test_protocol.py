"""Encoding and decoding of API requests and responses."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from clusterd.api.protocol import (
    REQUEST_BYTES,
    Done,
    Event,
    Exit,
    Fault,
    ProtocolError,
    Request,
    decode_request,
    decode_response,
    encode_request,
    encode_response,
)

JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=10,
)


@pytest.mark.variation
@given(st.dictionaries(st.text(), JSON), st.text())
def test_request_round_trips_as_a_single_line(
    args: dict[str, object], author: str
) -> None:
    request = Request(verb="v", args=args, author=author, timeout=2.0)  # type: ignore[arg-type]

    line = encode_request(request)

    assert line.count(b"\n") == 1
    assert decode_request(line) == request


@given(JSON)
def test_events_and_results_round_trip(data: object) -> None:
    for response in (Done(data=data), Event(data=data)):  # type: ignore[arg-type]
        assert decode_response(encode_response(response)) == response


@pytest.mark.parametrize("is_unknown", [True, False])
def test_error_round_trips(is_unknown: bool) -> None:  # noqa: FBT001
    fault = Fault(
        code="E-X", text="t", hint="h", exit=Exit.CONFLICT, is_unknown=is_unknown
    )

    assert decode_response(encode_response(fault)) == fault


def test_invalid_utf8_round_trips_as_surrogate_escapes() -> None:
    response = Done(data={"reason": b"\xff".decode("utf-8", "surrogateescape")})

    assert decode_response(encode_response(response)) == response


@pytest.mark.parametrize(
    ("line", "words"),
    [
        (b"", "not JSON"),
        (b"[" * 100_000, "not JSON"),
        (b"[]", "not a JSON object"),
        (b"{}", "`verb` must be a non-empty string"),
        (b'{"verb": 1}', "`verb` must be a non-empty string"),
        (b'{"verb": "v", "args": []}', "`args` must be an object"),
        (b'{"verb": "v", "author": 1}', "`author` must be a string"),
        (b'{"verb": "v", "timeout": true}', "`timeout` must be a number"),
        (b'{"verb": "v", "timeout": -1}', "`timeout` must be in"),
        (b'{"verb": "v", "timeout": NaN}', "`timeout` must be in"),
    ],
)
def test_malformed_request_is_rejected_with_the_reason(line: bytes, words: str) -> None:
    with pytest.raises(ProtocolError, match=words.replace("(", r"\(")):
        decode_request(line)


def test_unknown_exit_status_decodes_as_refused() -> None:
    response = decode_response(b'{"error": {"code": "E-NEW", "text": "t", "exit": 77}}')

    assert isinstance(response, Fault)
    assert response.exit is Exit.REFUSED


def test_oversized_request_is_rejected_by_the_client() -> None:
    request = Request(verb="v", args={"text": "x" * REQUEST_BYTES})

    with pytest.raises(ProtocolError, match="at most"):
        encode_request(request)
