"""The web process and the daemon's web socket over a FakeBackend, in one thread."""

import asyncio
import socket
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TypeVar

import httpx

from clusterd.api.budget import Budget
from clusterd.api.web_server import WebServer
from clusterd.model.note import Note
from clusterd.model.user import Role
from clusterd.web.auth import csrf_token
from clusterd.web.connections import HEAD_SECONDS
from clusterd.web.server import HttpServer
from tests.fakes.backend import FakeBackend
from tests.fakes.user_tokens import add_token

T = TypeVar("T")

TIMEOUT = 60.0
UNLIMITED = Budget(loop_share=0.1, loop_burst=1e6)


class Site:
    """A running web process. Change the backend through `on_loop`."""

    def __init__(
        self,
        backend: FakeBackend,
        directory: Path,
        stack: ExitStack,
        certificate: Path | None = None,
    ) -> None:
        self.backend = backend
        self.audit: list[Note] = []
        self.faults: list[BaseException] = []
        self.socket = directory / "p/w/s"
        self.listening = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.url = f"http://127.0.0.1:{self.listening.getsockname()[1]}"
        self.server = HttpServer(self.socket, certificate=certificate)
        self.app = self.server.app
        self.daemon = WebServer(
            backend, lambda _, e: self.faults.append(e), self.audit.append, UNLIMITED
        )
        self.loop = asyncio.new_event_loop()
        self._stack = stack

    def run(self, work: Coroutine[None, None, T]) -> T:
        """Run a coroutine in the servers' event loop."""
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(TIMEOUT)

    def on_loop(self, work: Callable[[], T]) -> T:
        """Run `work` in the servers' event loop and return its result."""

        async def run() -> T:
            return work()

        return self.run(run())

    def token(self, role: Role = Role.ADMIN, **options) -> str:
        """Create a token; see `add_token`."""
        return self.on_loop(lambda: add_token(self.backend, role, **options))

    def client(self, role: Role | None = Role.ADMIN, **options) -> httpx.Client:
        """Return a client with a new bearer token; without a role it has none."""
        client = httpx.Client(
            base_url=self.url,
            timeout=TIMEOUT,
            trust_env=False,
            # The default would reuse a connection just as the server closes it.
            limits=httpx.Limits(keepalive_expiry=HEAD_SECONDS / 5),
            verify=False,  # noqa: S501  # Plain HTTP; loading the CAs is slow.
        )
        self._stack.callback(client.close)
        if role is not None:
            client.headers["Authorization"] = f"Bearer {self.token(role, **options)}"
        return client

    def browser(self, role: Role = Role.ADMIN, **options) -> httpx.Client:
        """Return a client that is logged in by cookie, with Origin and CSRF token."""
        client, token = self.client(None), self.token(role, **options)
        client.headers.update({"Origin": self.url, "X-CSRF-Token": csrf_token(token)})
        assert client.post("/login", data={"token": token}).status_code == 303
        return client


@contextmanager
def serve_site(
    backend: FakeBackend, directory: Path, certificate: Path | None = None
) -> Iterator[Site]:
    """Serve until the block ends; an exception in an API handler fails the test."""
    with ExitStack() as stack:
        site = Site(backend, directory, stack, certificate)
        thread = threading.Thread(target=site.loop.run_forever)
        thread.start()
        try:
            site.on_loop(lambda: site.daemon.start(site.socket))
            serving = asyncio.run_coroutine_threadsafe(
                site.server.serve([site.listening]), site.loop
            )
            try:
                yield site
            finally:
                site.server.should_exit = True
                serving.result(TIMEOUT)
                site.run(site.daemon.close())
                site.run(site.loop.shutdown_default_executor())
        finally:
            site.loop.call_soon_threadsafe(site.loop.stop)
            thread.join(TIMEOUT)
            site.loop.close()
    assert site.faults == []
