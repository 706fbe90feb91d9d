"""Supervise the scheduler process (planner) and send it requests."""

import asyncio
import contextlib
import itertools
import pickle
import socket
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

from clusterd.config.loader import Loaded
from clusterd.host.planner_frames import (
    LENGTH,
    LoadRequest,
    PlanAnswer,
    PlanRequest,
    Request,
    frame,
    layout_trailer,
)
from clusterd.host.realtime import demote_child
from clusterd.model.agent import AgentMetadata
from clusterd.model.cluster import ClusterState
from clusterd.model.transition import Transition

RESTART_AFTER = 0.5
"""Seconds before a dead planner is restarted."""
_LAYOUT = layout_trailer(Transition, Loaded)


class PlannerError(Exception):
    """The planner failed on a request or exited."""


class PlannerClient:
    """Runs one planner process, which handles requests in order."""

    def __init__(self, directory: Path | None = None) -> None:
        """`directory`, unless None, is where transition inputs are saved."""
        self._directory = directory
        self._numbers = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[object]] = {}
        self._process: subprocess.Popen[bytes] | None = None
        self._writer: asyncio.StreamWriter | None = None
        self._supervisor: asyncio.Task[None] | None = None
        self._ready = asyncio.Event()

    async def start(self) -> None:
        """Start the process and keep it alive until `stop`."""
        self._supervisor = asyncio.create_task(self._supervise())
        await self._ready.wait()

    async def stop(self) -> None:
        """Kill the process."""
        if self._supervisor is not None:
            self._supervisor.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._supervisor
        self._kill()

    async def plan(self, state: ClusterState, transition: str = "") -> Transition:
        """Compute the transition for `state`. Raises PlannerError.

        If `transition` is not empty, the input is saved under that ID.
        """
        number = next(self._numbers)
        request = PlanRequest(number=number, state=state, transition=transition)
        result = await self._request(request)
        assert isinstance(result, Transition), "the response to a PlanRequest"
        return result

    async def load(
        self,
        text: str,
        file: str,
        metadata: Mapping[str, AgentMetadata] | None = None,
        installed: Iterable[str] = (),
        unusable: Mapping[str, str] | None = None,
        stored: str = "",
    ) -> Loaded:
        """Run `config.loader.load` in the planner. Raises PlannerError.

        Parsing a large configuration in the daemon would delay its heartbeats.
        """
        request = LoadRequest(
            number=next(self._numbers),
            text=text,
            file=file,
            metadata=None if metadata is None else dict(metadata),
            installed=tuple(installed),
            unusable=dict(unusable or {}),
            stored=stored,
        )
        result = await self._request(request)
        assert isinstance(result, Loaded), "the response to a LoadRequest"
        return result

    async def _request(self, request: Request) -> object:
        await self._ready.wait()
        assert self._writer is not None
        response: asyncio.Future[object]
        response = asyncio.get_running_loop().create_future()
        self._waiting[request.number] = response
        self._writer.write(frame(request, _LAYOUT))
        return await response

    async def _supervise(self) -> None:
        while True:
            try:
                with contextlib.suppress(OSError):  # Out of PIDs or memory: retry.
                    await self._run_once()
            finally:
                self._kill()
            await asyncio.sleep(RESTART_AFTER)

    async def _run_once(self) -> None:
        ours, theirs = socket.socketpair()
        with theirs:
            arguments = [str(theirs.fileno())]
            if self._directory is not None:
                arguments.append(str(self._directory))
            # Our own program.
            self._process = subprocess.Popen(  # noqa: ASYNC220, S603
                [sys.executable, "-m", "clusterd.planner", *arguments],
                pass_fds=(theirs.fileno(),),
                stdin=subprocess.DEVNULL,
            )
        demote_child(self._process.pid)
        ours.setblocking(False)  # noqa: FBT003
        reader, self._writer = await asyncio.open_connection(sock=ours)
        self._ready.set()
        with contextlib.suppress(asyncio.IncompleteReadError):
            while True:
                (size,) = LENGTH.unpack(await reader.readexactly(LENGTH.size))
                response = pickle.loads(await reader.readexactly(size))  # noqa: S301  # Own child.
                self._resolve(response)

    def _resolve(self, response: PlanAnswer) -> None:
        waiting = self._waiting.pop(response.number, None)
        if waiting is None or waiting.done():
            return
        if response.result is None:
            waiting.set_exception(PlannerError(response.fault))
        else:
            waiting.set_result(response.result)

    def _kill(self) -> None:
        self._ready.clear()
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_exception(PlannerError("the scheduler process exited"))
        self._waiting.clear()
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None
