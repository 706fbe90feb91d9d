"""The asyncio client, which runs each blocking request in a thread."""

import asyncio
import functools
from collections.abc import AsyncIterator, Callable, Coroutine
from pathlib import Path
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.client.cluster import DEFAULT_TIMEOUT, Cluster
from clusterd.state.documents import HistoryDocument

P = ParamSpec("P")
T = TypeVar("T")


def _in_thread(
    method: Callable[Concatenate[Cluster, P], T],
) -> Callable[Concatenate["AsyncCluster", P], Coroutine[Any, Any, T]]:
    """Wrap a `Cluster` method as a coroutine with the same signature."""

    @functools.wraps(method)
    async def wrapper(self: "AsyncCluster", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await asyncio.to_thread(method, self.cluster, *args, **kwargs)

    return wrapper


class AsyncCluster:
    """A `Cluster` whose methods are coroutines.

    A cancelled call returns immediately, but its request may still take effect.
    """

    def __init__(
        self,
        socket: str | None = None,
        *,
        author: str | None = None,
        timeout: float = DEFAULT_TIMEOUT,
    ) -> None:
        self.cluster = Cluster(socket, author=author, timeout=timeout)

    @classmethod
    def elsewhere(
        cls, access: Path, *, timeout: float = DEFAULT_TIMEOUT
    ) -> "AsyncCluster":
        """Connect to a remote cluster with a file from `clusterctl user create`."""
        cluster = cls()
        cluster.cluster = Cluster.elsewhere(access, timeout=timeout)
        return cluster

    async def events(
        self, *, since_index: int | None = None
    ) -> AsyncIterator[HistoryDocument]:
        """Yield events as they occur, indefinitely; see `Cluster.events`."""
        queue: asyncio.Queue[Json | ApiError] = asyncio.Queue()
        loop = asyncio.get_running_loop()
        stream = await asyncio.to_thread(self.cluster.follow, since_index)

        def read() -> None:
            try:
                for event in stream:
                    loop.call_soon_threadsafe(queue.put_nowait, event)
            except ApiError as error:
                loop.call_soon_threadsafe(queue.put_nowait, error)

        reading = asyncio.create_task(asyncio.to_thread(read))
        try:
            while True:
                event = await queue.get()
                if isinstance(event, ApiError):
                    raise event
                yield cast("HistoryDocument", event)
        finally:
            stream.close()
            await reading

    ask = _in_thread(Cluster.ask)
    status = _in_thread(Cluster.status)
    health = _in_thread(Cluster.health)
    history = _in_thread(Cluster.history)
    incidents = _in_thread(Cluster.incidents)
    wait = _in_thread(Cluster.wait)
    move = _in_thread(Cluster.move)
    restart = _in_thread(Cluster.restart)
    standby = _in_thread(Cluster.standby)
    online = _in_thread(Cluster.online)
    maintenance = _in_thread(Cluster.maintenance)
    ban = _in_thread(Cluster.ban)
    unban = _in_thread(Cluster.unban)
    pin = _in_thread(Cluster.pin)
    unpin = _in_thread(Cluster.unpin)
    cleanup = _in_thread(Cluster.cleanup)
    configuration = _in_thread(Cluster.configuration)
    compare = _in_thread(Cluster.compare)
    apply = _in_thread(Cluster.apply)
