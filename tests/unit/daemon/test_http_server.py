"""The HTTP server for metrics, readiness and agent checks."""

import asyncio
from pathlib import Path

import pytest
from prometheus_client.parser import text_string_to_metric_families

from clusterd.daemon.api_backend import DaemonBackend
from clusterd.daemon.membership.lifecycle import Lifecycle
from clusterd.daemon.monitoring.http_server import HttpServer
from clusterd.daemon.paths import Paths
from tests.fakes.backend import FakeBackend
from tests.loopback import reserve_port


def _answer(directory: Path, request: bytes) -> tuple[str, dict[str, str], str]:
    """Return the status, headers and body of the response outside a cluster."""
    lifecycle = Lifecycle(
        Paths(data=directory, run=directory),
        lambda _: None,
        lambda _: None,
        is_realtime=False,
    )
    backend = DaemonBackend(lifecycle, Paths(data=directory, run=directory))
    server = HttpServer(backend.metrics, backend.status, backend.state)
    head, _, body = asyncio.run(server._route(request)).partition(b"\r\n\r\n")
    status, *lines = head.decode().split("\r\n")
    return status, dict(each.split(": ", 1) for each in lines), body.decode()


def test_metrics_are_served_without_a_cluster(tmp_path: Path) -> None:
    status, headers, body = _answer(tmp_path, b"GET /metrics HTTP/1.1\r\n\r\n")

    names = {family.name for family in text_string_to_metric_families(body)}
    assert status == "HTTP/1.1 200 OK"
    assert headers["Content-Type"].startswith("text/plain")
    assert "process_resident_memory_bytes" in names
    assert "clusterd_quorum 0.0" in body
    assert "clusterd_build_info" in names


def test_content_length_matches_the_body(tmp_path: Path) -> None:
    for request in (b"GET /metrics HTTP/1.1\r\n\r\n", b"GET / HTTP/1.1\r\n\r\n"):
        _, headers, body = _answer(tmp_path, request)

        assert int(headers["Content-Length"]) == len(body.encode())
        assert headers["Connection"] == "close"


@pytest.mark.parametrize(
    "request_head",
    [
        b"GET / HTTP/1.1\r\n\r\n",
        b"GET /metrics/../secret HTTP/1.1\r\n\r\n",
        b"POST /metrics HTTP/1.1\r\n\r\n",
        b"GET\r\n\r\n",
        b"\r\n\r\n",
        b"\xff\xfe\x00 /metrics x\r\n\r\n",
    ],
)
def test_other_paths_and_methods_return_404(
    tmp_path: Path, request_head: bytes
) -> None:
    status, _, body = _answer(tmp_path, request_head)

    assert status == "HTTP/1.1 404 Not Found"
    assert body == "GET /metrics, /ready or /lb/RESOURCE\n"


def test_readiness_returns_503_without_a_cluster(tmp_path: Path) -> None:
    status, _, body = _answer(tmp_path, b"GET /lb/db HTTP/1.1\r\n\r\n")

    assert status == "HTTP/1.1 503 Service Unavailable"
    assert body == "this node is not a member of any cluster\n"


def test_agent_checks_and_http_share_the_port() -> None:

    async def ask(*requests: bytes) -> list[bytes]:
        backend = FakeBackend.with_nodes("n1")
        server = HttpServer(_no_metrics, _no_status, backend.state)
        port = reserve_port()
        await server.start(f"127.0.0.1:{port}", print)
        answers = []
        for request in requests:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(request)
            answers.append(await reader.read())
            writer.close()
        await server.close()
        return answers

    word, page = asyncio.run(ask(b"node n1\n", b"GET /ready HTTP/1.0\r\n\r\n"))

    assert word == b"up\n"
    assert page.startswith(b"HTTP/1.1 503")


async def _no_status() -> None:
    return None


async def _no_metrics() -> bytes:
    return b""


def test_concurrent_scrapes_share_a_computation_and_nothing_is_cached() -> None:
    computed = []

    async def metrics() -> bytes:
        computed.append(None)
        return b"scrape %d" % len(computed)

    async def scrape() -> tuple[list[bytes], bytes]:
        server = HttpServer(metrics, _no_status, FakeBackend.with_nodes("n1").state)
        request = b"GET /metrics HTTP/1.1\r\n\r\n"
        burst = await asyncio.gather(*(server._route(request) for _ in range(50)))
        return burst, await server._route(request)

    burst, later = asyncio.run(scrape())

    assert all(each.endswith(b"scrape 1") for each in burst)
    assert later.endswith(b"scrape 2")
