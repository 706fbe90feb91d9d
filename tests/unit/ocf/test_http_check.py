"""The HTTP health check client: URLs, status lists and response parsing."""

import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from clusterd.ocf.http_check import (
    BODY_LIMIT,
    Answer,
    Trust,
    Url,
    fetch,
    parse_headers,
    parse_statuses,
    parse_url,
)

CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("http://a", ("http", "a", 80, "/")),
        ("HTTPS://a/x?y=1", ("https", "a", 443, "/x?y=1")),
        ("http://127.0.0.1:8080/h", ("http", "127.0.0.1", 8080, "/h")),
        ("http://[2001:db8::1]:81/", ("http", "2001:db8::1", 81, "/")),
        ("http://[::1]", ("http", "::1", 80, "/")),
    ],
)
def test_url_is_split_into_its_parts(
    text: str, parts: tuple[str, str, int, str]
) -> None:
    url = parse_url(text)

    assert (url.scheme, url.host, url.port, url.path) == parts


@pytest.mark.parametrize(
    "text",
    ["", "a", "ftp://a", "http://", "http://a:0", "http://a:99999", "http://a b"],
)
def test_invalid_url_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"^must "):
        parse_url(text)


def test_host_header_has_port_and_brackets_as_needed() -> None:
    """RFC 9110, 7.2."""
    texts = ["http://a", "http://a:81", "http://[::1]:81"]

    assert [parse_url(text).authority for text in texts] == ["a", "a:81", "[::1]:81"]


def test_status_list_accepts_numbers_and_inclusive_ranges() -> None:
    ranges = parse_statuses("200-299, 401")

    good = [s for s in (199, 200, 299, 300, 401) if any(s in each for each in ranges)]
    assert good == [200, 299, 401]
    with pytest.raises(ValueError, match="status codes"):
        parse_statuses("2xx")


def test_headers_are_parsed_by_line_without_leaking_values() -> None:
    assert parse_headers("") == {}
    assert parse_headers("A: b: c\n X-Token:d ") == {"A": "b: c", "X-Token": "d"}
    with pytest.raises(ValueError, match="line 2") as refused:
        parse_headers("A: b\nsecret")
    assert "secret" not in str(refused.value)


@contextmanager
def server(*pieces: bytes, pause: float = 0.0) -> Iterator[Url]:
    """Answer one connection with these pieces, then close it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            connection, _ = listener.accept()
            with connection:
                connection.recv(65536)
                for piece in pieces:
                    try:
                        connection.sendall(piece)
                    except OSError:
                        return
                    time.sleep(pause)

        thread = threading.Thread(target=serve)
        thread.start()
        yield Url("http", "127.0.0.1", listener.getsockname()[1], "/")
        thread.join()


def get(url: Url, seconds: float = 2.0) -> Answer:
    """Send a GET request as an agent does."""
    return fetch(url, method="GET", seconds=seconds, trust=Trust())


@pytest.mark.parametrize(
    ("pieces", "body"),
    [
        pytest.param(
            [b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"], b"ok", id="length"
        ),
        pytest.param(
            [b"HTTP/1.0 200 OK\r\n\r\n", b"o", b"k"], b"ok", id="until closed"
        ),
        pytest.param(
            [
                b"HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r",
                b"\n1\r\no\r",
                b"\n1;x=y\r\nk\r\n0\r\n\r\n",
            ],
            b"ok",
            id="chunks, cut anywhere",
        ),
        pytest.param([b"HTTP/1.1 204 No Content\r\n\r\n"], b"", id="no body"),
    ],
)
def test_body_is_read_in_every_framing(pieces: list[bytes], body: bytes) -> None:
    """RFC 9112, 6.3."""
    with server(*pieces) as url:
        assert get(url).body == body


def test_long_body_is_truncated_at_the_limit() -> None:
    with server(b"HTTP/1.1 200 OK\r\n\r\n", b"x" * 200_000) as url:
        assert len(get(url).body) == BODY_LIMIT


@pytest.mark.parametrize(
    "text", [b"SSH-2.0-OpenSSH\r\n\r\n", b"", b"HTTP/1.1 huh\r\n\r\n"]
)
def test_non_http_response_is_an_error(text: bytes) -> None:
    with server(text) as url, pytest.raises(ValueError, match="response"):
        get(url)


def test_slow_body_does_not_extend_the_deadline() -> None:
    drops = [b"x"] * 100  # With a limit for each read, this answer would complete.
    with (
        server(b"HTTP/1.1 200 OK\r\n\r\n", *drops, pause=0.05) as url,
        pytest.raises(TimeoutError),
    ):
        get(url, seconds=0.3)


@pytest.mark.parametrize(
    "interim",
    [
        b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n",
        b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 102 Processing\r\n\r\n",
    ],
    ids=["early hints", "two interim responses"],
)
def test_interim_responses_are_skipped(interim: bytes) -> None:
    final = b"HTTP/1.1 503 Busy\r\nContent-Length: 2\r\n\r\nno"

    with server(interim, final) as url:
        response = get(url)

    assert (response.status, response.body) == (503, b"no")


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok", id="length"),
        pytest.param(CHUNKED + b"9\r\nok", id="within a chunk"),
        pytest.param(CHUNKED + b"2\r\nok\r\n", id="no last chunk"),
        pytest.param(b"HTTP/1.1 200 OK\r\nServer: x", id="within the headers"),
        pytest.param(b"HTTP/1.1 103 Early Hints\r\n\r\n", id="no final response"),
    ],
)
def test_truncated_response_is_an_error(data: bytes) -> None:
    with server(data) as url, pytest.raises(ValueError, match="invalid HTTP response"):
        get(url)


@pytest.mark.parametrize(
    "head",
    [
        pytest.param(b"HTTP/1.0 200 OK\r\nContent-Length: 2", id="HTTP/1.0"),
        pytest.param(b"HTTP/1.1 200\r\nContent-Length: 2", id="no reason phrase"),
        pytest.param(b"HTTP/1.1 200 \r\nContent-Length: 2", id="empty reason phrase"),
        pytest.param(b"HTTP/1.1 200 OK\r\nConnection: close", id="body until close"),
        pytest.param(b"HTTP/1.1 200 OK\r\nX-A: b\r\n c", id="folded header"),
        pytest.param(b"HTTP/1.1 200 \xe4\r\nX-A: \xe4\r\nX-B:", id="Latin-1 and empty"),
        pytest.param(b"HTTP/1.1 200 OK\nX-A: b", id="bare line feed"),
        pytest.param(
            b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2",
            id="repeated length",
        ),
    ],
)
def test_common_variants_of_a_response_are_accepted(head: bytes) -> None:
    with server(head + b"\r\n\r\nok") as url:
        response = get(url)

    assert (response.status, response.body) == (200, b"ok")


def test_bytes_after_the_announced_length_are_ignored() -> None:
    with server(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok\r\n") as url:
        assert get(url).body == b"ok"


def test_response_to_head_needs_no_body() -> None:
    with server(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n") as url:
        response = fetch(url, method="HEAD", seconds=2, trust=Trust())

    assert (response.status, response.body) == (200, b"")


def test_requested_protocol_switch_is_the_final_response() -> None:
    headers = {"Connection": "Upgrade", "Upgrade": "websocket"}

    with server(b"HTTP/1.1 101 Switching Protocols\r\n\r\n") as url:
        response = fetch(url, method="GET", seconds=2, trust=Trust(), headers=headers)

    assert response.status == 101


@pytest.mark.parametrize(
    "head",
    [b"HTTP/1.1 200 OK\r\nContent-Length: 900000\r\n\r\n", CHUNKED + b"fffff\r\n"],
    ids=["length", "chunked"],
)
def test_body_beyond_the_limit_is_not_awaited(head: bytes) -> None:
    with server(head, b"x" * 100_000) as url:
        assert len(get(url).body) == BODY_LIMIT


def test_oversized_headers_are_an_error() -> None:
    with (
        server(b"HTTP/1.1 200 OK\r\nX-A: " + b"x" * 100_000 + b"\r\n\r\n") as url,
        pytest.raises(ValueError, match="invalid HTTP response"),
    ):
        get(url)


def test_repeated_interim_responses_do_not_extend_the_deadline() -> None:
    interim = [b"HTTP/1.1 102 Processing\r\n\r\n"] * 100

    with server(*interim, pause=0.05) as url, pytest.raises(TimeoutError):
        get(url, seconds=0.3)


def test_non_ascii_path_and_header_value_can_be_sent() -> None:
    with server(b"HTTP/1.1 200 OK\r\n\r\n") as url:
        url.path = "/größe"
        response = fetch(
            url, method="GET", seconds=2, trust=Trust(), headers={"X-A": " ä "}
        )

    assert response.status == 200


def test_invalid_request_header_is_rejected_without_showing_its_value() -> None:
    url = parse_url("http://127.0.0.1/")

    with pytest.raises(ValueError, match="invalid method or header") as raised:
        fetch(url, method="GET", seconds=2, trust=Trust(), headers={"A": "secret\0"})

    assert "secret" not in str(raised.value)


def test_private_ca_needs_no_extensions_under_python_3_13(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    strict = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    strict.verify_flags |= ssl.VERIFY_X509_STRICT
    monkeypatch.setattr(ssl, "create_default_context", lambda **_: strict)

    context = Trust().context()

    assert not context.verify_flags & ssl.VERIFY_X509_STRICT
    assert context.verify_mode == ssl.CERT_REQUIRED
    assert context.check_hostname
