"""Idle and slow clients cannot keep others out of the web process."""

import http.client
import socket
import ssl
from contextlib import ExitStack, suppress
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clusterd.host.clock import wall_time
from clusterd.web import connections
from scripts.lab.waiting import wait_until
from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import TIMEOUT, serve_site

LIMIT = 8
GET = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
UNFINISHED = {
    "nothing": b"",
    "head": GET[:-2],
    "second head": GET + GET[:-2],
    "body": b"POST /login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nx",
}


@pytest.fixture
def serve(tmp_path, monkeypatch):
    """Return a function that starts a site with these limits, and one that connects."""
    with ExitStack() as stack:

        def start(certificate=None, **limits):
            limits = {"CONNECTIONS_MAX": LIMIT, "HEAD_SECONDS": 600.0, **limits}
            for name, value in limits.items():
                monkeypatch.setattr(connections, name, value)
            backend = FakeBackend.with_nodes("n1")
            site = stack.enter_context(serve_site(backend, tmp_path, certificate))
            address = site.listening.getsockname()

            def connect(data=b""):
                client = stack.enter_context(socket.socket())
                client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                client.settimeout(TIMEOUT)
                client.connect(address)
                client.sendall(data)
                return client

            return site, connect

        yield start


def status_of(client):
    with http.client.HTTPResponse(client) as response:
        response.begin()
        return response.status


def read_to_end(client):
    """Return once the server has closed the connection."""
    with suppress(ConnectionResetError):
        while client.recv(65536):
            pass


@pytest.fixture
def certificate(tmp_path):
    key, now = (
        ec.generate_private_key(ec.SECP256R1()),
        datetime.fromtimestamp(wall_time(), UTC),
    )
    name, pem = x509.Name.from_rfc4514_string("CN=test"), serialization.Encoding.PEM
    builder = x509.CertificateBuilder(
        name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1)
    )
    plain = (serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    file = tmp_path / "web.pem"
    signed = builder.sign(key, hashes.SHA256())
    file.write_bytes(signed.public_bytes(pem) + key.private_bytes(pem, *plain))
    return file


@pytest.mark.parametrize("sent", UNFINISHED)
def test_new_connection_closes_the_oldest_slow_one_but_no_stream(serve, sent):
    site, connect = serve()
    head = "GET /api/v1/events/stream HTTP/1.1\r\nHost: localhost\r\n"
    stream = connect(f"{head}Authorization: Bearer {site.token()}\r\n\r\n".encode())
    assert stream.recv(12) == b"HTTP/1.1 200"

    slow = [connect(UNFINISHED[sent]) for _ in range(3 * LIMIT)]

    assert status_of(connect(GET)) == 200
    read_to_end(slow[0])
    site.on_loop(lambda: site.backend.lose("n1"))
    received = b""
    while b"n1" not in received or b"lost" not in received:
        part = stream.recv(4096)
        assert part, "the stream was closed"
        received += part


@pytest.mark.parametrize("sent", ["nothing", "head", "second head"])
def test_connection_without_a_request_head_is_closed(serve, sent):
    _, connect = serve(HEAD_SECONDS=0.2)

    read_to_end(connect(UNFINISHED[sent]))


def test_client_that_does_not_read_is_closed(serve):
    site, connect = serve(SEND_SECONDS=0.2)
    open_connections = site.server.server_state.connections
    request = GET.replace(b"/healthz", b"/api/v1/openapi.json")

    client = connect(request * 400)

    assert client.recv(12) == b"HTTP/1.1 200"
    wait_until("the server to close it", lambda: not open_connections, timeout=TIMEOUT)


def test_unfinished_tls_handshakes_are_limited(serve, certificate):
    _, connect = serve(certificate)
    context = ssl.create_default_context(cafile=certificate)
    context.check_hostname = False

    silent = [connect() for _ in range(3 * LIMIT)]

    with context.wrap_socket(connect()) as client:
        client.sendall(GET)
        assert status_of(client) == 200
    read_to_end(silent[0])


def test_unfinished_tls_handshake_is_closed(serve, certificate):
    _, connect = serve(certificate, HEAD_SECONDS=0.2)

    read_to_end(connect())
