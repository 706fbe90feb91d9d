"""The daemon's read-only monitoring server: Prometheus metrics and health checks.

It serves metrics and node readiness over HTTP, and answers HAProxy's `agent-check`.
`/ready` succeeds if this node has quorum and a valid lease. `/lb/NAME` also requires
resource NAME to be running here, and promoted if it is promotable. Agent checks report
lost nodes, which HAProxy would otherwise detect only by timeout.

The port has no authentication and shares the event loop with the heartbeats, so the
size, duration and number of requests and the CPU time spent on them are all bounded.
"""

import asyncio
import socket
import time
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Generic, TypeVar
from urllib.parse import unquote

from prometheus_client.exposition import CONTENT_TYPE_LATEST

from clusterd.daemon.membership.advertised_address import local_links
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.listener import Listener
from clusterd.state.documents import ResourceDocument, StatusDocument
from clusterd.state.replicated import Replicated

REQUEST_BYTES = 8192
"""Limit for the request line and all headers together."""
REQUEST_SECONDS = 5.0
CONNECTIONS_MAX = 128
ACCEPT_INTERVAL = 0.001
PAUSE_FACTOR = 4
"""After a page was computed, the next waits this many times the CPU time it took."""
_ADDRESS_INTERVAL = 1.0
_PAGES = b"GET /metrics, /ready or /lb/RESOURCE\n"
_AGENT_CHECK_PREFIX = "node "
_DOWN_STATES = (MemberState.LOST, MemberState.OFFLINE)
_READY = "/ready"
_RESOURCE_PATH = "/lb/"

T = TypeVar("T")


class _Coalesced(Generic[T]):
    """Shares one computation among all waiting callers, and limits its CPU share.

    Nothing is cached: a caller gets a result whose computation began after its call.
    """

    def __init__(self, compute: Callable[[], Awaitable[T]]) -> None:
        self._compute = compute
        self._turn = asyncio.Lock()
        self._next: asyncio.Task[T] | None = None
        self._not_before = 0.0

    async def get(self) -> T:
        """Return the result of the next computation."""
        if self._next is None:
            self._next = asyncio.create_task(self._run())
        return await asyncio.shield(self._next)

    async def _run(self) -> T:
        loop = asyncio.get_running_loop()
        async with self._turn:
            await asyncio.sleep(self._not_before - loop.time())
            self._next = None
            started = time.thread_time()
            try:
                async with asyncio.timeout(REQUEST_SECONDS):
                    return await self._compute()
            finally:
                used = time.thread_time() - started
                self._not_before = loop.time() + PAUSE_FACTOR * used


class HttpServer:
    """A minimal HTTP server that runs in the daemon's event loop."""

    def __init__(
        self,
        metrics: Callable[[], Awaitable[bytes]],
        status: Callable[[], Awaitable[StatusDocument | None]],
        state: Callable[[], Replicated],
    ) -> None:
        """`status` returns None outside a cluster."""
        self._metrics = _Coalesced(metrics)
        self._status = _Coalesced(status)
        self._state = state
        self._delayed_start: asyncio.Task[None] | None = None
        self._listener = Listener(
            self._serve, limit=CONNECTIONS_MAX, interval=ACCEPT_INTERVAL
        )

    async def start(self, address: str, log: Callable[[Note], None]) -> None:
        """Listen on `host:port`, as soon as the machine has that address.

        Raises OSError.
        """
        host, _, port = address.rpartition(":")
        listen = partial(self._listener.start, host or None, int(port))
        if not host or await local_links(address):
            await listen()
            return
        text = f"no metrics until this machine has the address {address}"
        log(Note(name="no-metrics", level=Level.WARNING, text=text))

        async def listen_later() -> None:
            while not await local_links(address):  # noqa: ASYNC110
                await asyncio.sleep(_ADDRESS_INTERVAL)
            try:
                await listen()
            except OSError as error:
                text = f"no metrics: cannot listen on {address}: {error.strerror}"
                log(Note(name="no-metrics", level=Level.ERROR, text=text))

        self._delayed_start = asyncio.create_task(listen_later())

    async def close(self) -> None:
        """Stop listening."""
        if self._delayed_start is not None:
            self._delayed_start.cancel()
        await self._listener.close()

    async def _serve(self, connection: socket.socket) -> None:
        with connection:
            async with asyncio.timeout(REQUEST_SECONDS):
                response = await self._respond(connection)
                await asyncio.get_running_loop().sock_sendall(connection, response)

    async def _respond(self, connection: socket.socket) -> bytes:
        """Read a request and return the response; empty if the client hung up."""
        loop, head = asyncio.get_running_loop(), b""
        while len(head) < REQUEST_BYTES:
            data = await loop.sock_recv(connection, REQUEST_BYTES - len(head))
            if not data:
                return b""
            head += data
            line, newline, _ = head.partition(b"\n")
            if newline:
                response = agent_check_response(line.decode("latin-1"), self._state())
                if response is not None:
                    return response.encode()
            if b"\r\n\r\n" in head:
                return await self._route(head)
            await asyncio.sleep(0)  # `sock_recv` does not yield while data is ready.
        return _page("431 Request Header Fields Too Large", "text/plain", b"")

    async def _route(self, head: bytes) -> bytes:
        words = head.split(b" ", 2)
        path = words[1].decode("latin-1") if len(words) > 1 else ""
        is_get = words[0] == b"GET"
        if is_get and path == "/metrics":
            return _page("200 OK", CONTENT_TYPE_LATEST, await self._metrics.get())
        found = check_readiness(path, await self._status.get()) if is_get else None
        if found is None:
            return _page("404 Not Found", "text/plain", _PAGES)
        code = "200 OK" if found[0] else "503 Service Unavailable"
        return _page(code, "text/plain", f"{found[1]}\n".encode())


def _page(status: str, kind: str, body: bytes) -> bytes:
    lines = (
        f"HTTP/1.1 {status}",
        f"Content-Type: {kind}",
        f"Content-Length: {len(body)}",
        "Connection: close",
    )
    return "\r\n".join((*lines, "", "")).encode() + body


def check_readiness(
    path: str, status: StatusDocument | None
) -> tuple[bool, str] | None:
    """Return whether the check at `path` passes and why, or None for another path."""
    if path != _READY and not path.startswith(_RESOURCE_PATH):
        return None
    if status is None:
        return False, "this node is not a member of any cluster"
    node = status["node"]
    own = next((each for each in status["nodes"] if each["name"] == node), None)
    lease = own["lease"] if own is not None else None
    if not (status["quorum"]["has"] and lease is not None and lease["valid"]):
        return False, (
            f"{node} is not ready: it has no quorum, or its lease (permission to run"
            " resources) is not valid"
        )
    if path == _READY:
        return True, f"{node} is ready"
    return _check_resource(unquote(path.removeprefix(_RESOURCE_PATH)), node, status)


def agent_check_response(line: str, state: Replicated) -> str | None:
    """Return the response to the agent check `node NAME`, or None for other input.

    An unknown node gets an empty response, which leaves it to HAProxy's own checks.
    """
    if not line.startswith(_AGENT_CHECK_PREFIX):
        return None
    member = state.member(NodeName(line.removeprefix(_AGENT_CHECK_PREFIX).strip()))
    if member is None:
        return ""
    word = f"down #{member.state.value}" if member.state in _DOWN_STATES else "up"
    return f"{word}\n"


def _check_resource(name: str, node: str, status: StatusDocument) -> tuple[bool, str]:
    instances = [
        instance
        for each in _find_resources(name, status["resources"])
        for instance in (each["members"] if each["kind"] == "clone" else [each])
        if node in instance["nodes"] and instance["state"] in ("started", "unmanaged")
    ]
    if not instances:
        return False, f"{name} is not running on {node}"
    if all(each["role"] == "unpromoted" for each in instances):
        return False, f"{name} is not promoted on {node}"
    return True, f"{name} is active on {node}"


def _find_resources(
    name: str, resources: list[ResourceDocument]
) -> Iterator[ResourceDocument]:
    """Yield the resources called `name`, including instances such as `name:1`."""
    for each in resources:
        if name in (each["name"], each["name"].partition(":")[0]):
            yield each
        else:
            yield from _find_resources(name, each["members"])
