"""Serve a FakeBackend on a real Unix socket, from a thread of the test process."""

import asyncio
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import TypeVar

from clusterd.api.authorization import Caller
from clusterd.api.server import LocalServer
from clusterd.model.user import Role
from tests.fakes.backend import FakeBackend

T = TypeVar("T")
TIMEOUT = 120.0


class _ServerWithRole(LocalServer):
    """Gives its callers the role that `role` returns."""

    role: Callable[[], Role]

    def _caller(self, writer: asyncio.StreamWriter) -> Caller:
        return replace(super()._caller(writer), role=self.role())

    async def _handle_request(self, *arguments):
        """Respond after the backend has settled, or that would race with the test."""
        response = await super()._handle_request(*arguments)
        await asyncio.sleep(0)
        return response


class ApiServerThread:
    """Serves `backend` at `path`. During a request, access it through `on_loop`."""

    def __init__(self, backend: FakeBackend, path: str) -> None:
        self.backend = backend
        self.path = path
        self.role = Role.ADMIN
        self.faults: list[str] = []
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)

    def on_loop(self, work: Callable[[], T]) -> T:
        """Run `work` in the server's event loop and return its result."""

        async def run() -> T:
            return work()

        return asyncio.run_coroutine_threadsafe(run(), self._loop).result(TIMEOUT)

    @contextmanager
    def serving(self) -> Iterator["ApiServerThread"]:
        """Serve until the block ends."""
        self._thread.start()
        service = _ServerWithRole(
            self.backend, uids=[os.geteuid()], on_error=self._on_fault
        )
        service.role = lambda: self.role
        starting = asyncio.run_coroutine_threadsafe(
            service.start(self.path), self._loop
        )
        try:
            starting.result(TIMEOUT)
            yield self
        finally:
            closing = asyncio.run_coroutine_threadsafe(service.close(), self._loop)
            closing.result(TIMEOUT)
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join(TIMEOUT)
            self._loop.close()

    def _on_fault(self, what: str, error: BaseException) -> None:
        self.faults.append(f"{what}: {error!r}")
