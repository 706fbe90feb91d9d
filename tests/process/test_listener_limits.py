"""Oversized, slow and numerous unauthenticated requests to a daemon on loopback."""

import contextlib
import select
import socket

import grpc
import pytest

from clusterd.api.tls_server import HANDSHAKES_MAX
from clusterd.daemon.monitoring import http_server
from clusterd.net import join_server
from clusterd.net.addresses import (
    join_service_address,
    split_address,
    tls_api_address,
)
from clusterd.wire.join import JoinRequest, request_to_bytes, response_from_bytes
from tests.loopback import reserve_port
from tests.process.local_daemon import TIMEOUT, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

EXTRA = 20


@pytest.fixture(scope="module")
def daemon():
    with machines("n1") as (machine,):
        machine.bootstrap()
        machine.stop()
        machine.metrics = f"127.0.0.1:{reserve_port()}"
        machine.start("--metrics", machine.metrics)
        machine.wait("readiness", lambda: b"200 OK" in _get(machine.metrics, "/ready"))
        machine.wait("a coordinator", lambda: machine.status()["coordinator"])
        yield machine


def _connect(address):
    return socket.create_connection(split_address(address), timeout=TIMEOUT)


def _get(address, path, headers=b""):
    with _connect(address) as connection, contextlib.suppress(ConnectionError):
        connection.sendall(f"GET {path} HTTP/1.1\r\n".encode() + headers + b"\r\n")
        return connection.recv(4096)
    return b""


def _join(daemon, request):
    ca = grpc.ssl_channel_credentials((daemon.data / "tls/ca.crt").read_bytes())
    options = [("grpc.ssl_target_name_override", "n1"), ("grpc.enable_http_proxy", 0)]
    with grpc.secure_channel(
        join_service_address(daemon.address), ca, options
    ) as channel:
        call = channel.stream_unary(f"/{join_server.JOIN_SERVICE}/Join")
        return call(iter(request), timeout=TIMEOUT)


def test_metrics_port_rejects_oversized_headers(daemon):
    just_too_long = b"a: b\r\n" * (http_server.REQUEST_BYTES // 6)

    assert _get(daemon.metrics, "/metrics", just_too_long).startswith(b"HTTP/1.1 431")
    assert b"200 OK" not in _get(daemon.metrics, "/metrics", b"a: b\r\n" * 250_000)
    assert b"200 OK" in _get(daemon.metrics, "/metrics", b"a: b\r\n" * 100)


@pytest.mark.parametrize("port", ["metrics", "TLS API", "enrolment"])
def test_idle_connections_are_limited(daemon, port):
    address, limit = {
        "metrics": (daemon.metrics, http_server.CONNECTIONS_MAX),
        "TLS API": (tls_api_address(daemon.address), HANDSHAKES_MAX),
        "enrolment": (
            join_service_address(daemon.address),
            join_server.CONNECTIONS_MAX,
        ),
    }[port]
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(_connect(address)) for _ in range(limit + EXTRA)]

        def closed():
            return len(select.select(idle, [], [], 0)[0])

        daemon.wait("the excess is closed", lambda: closed() >= EXTRA)

        assert closed() == EXTRA  # By the limit, and not all of them by a timeout.
        assert b"200 OK" in _get(daemon.metrics, "/ready")
    assert "Traceback" not in daemon.log


def test_enrolment_port_rejects_oversized_and_missing_requests(daemon):
    for request, code in (
        ([bytes(2 * join_server.REQUEST_BYTES)], grpc.StatusCode.RESOURCE_EXHAUSTED),
        ([], grpc.StatusCode.INVALID_ARGUMENT),
    ):
        with pytest.raises(grpc.RpcError) as caught:
            _join(daemon, request)
        assert caught.value.code() is code


def test_wrong_token_causes_no_log_write(daemon):
    request = JoinRequest(node="n2", address="127.0.0.1:1", request=b"", secret=b"x")
    daemon.must("wait", "--wait", "30s")
    before = daemon.status()["index"]

    answer = response_from_bytes(_join(daemon, [request_to_bytes(request)]))

    assert "unknown or has expired" in answer.reason
    assert daemon.status()["index"] == before
