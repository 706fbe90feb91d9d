"""Everything that goes to one address of another member."""

import asyncio
from collections.abc import Callable

import grpc

from clusterd.membership.heartbeat import LinkMessage
from clusterd.model.names import NodeName
from clusterd.net.bulk import BulkSender
from clusterd.net.channels import open_channel
from clusterd.net.dialer import Dialer
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.link_quality import LinkQuality, LinkTarget
from clusterd.net.local_node import LocalNode
from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import SERVICE, StreamKind
from clusterd.raft.message import Message
from clusterd.wire.bulk import request_to_bytes, response_from_bytes
from clusterd.wire.frame import Frame
from clusterd.wire.raft import estimate_size

BULK_THRESHOLD = 1024 * 1024
"""Bytes from which a consensus message travels apart, in pieces."""


class Link:
    """Two streams, large messages and requests: each with its own connection.

    A member has one way for each of its addresses (links).
    """

    def __init__(
        self,
        local: LocalNode,
        name: NodeName,
        address: str,
        counters: TrafficCounters,
        on_frame: Callable[[NodeName, Frame], None],
    ) -> None:
        self.address = address
        self._local = local
        self._name = name
        self._counters = counters
        self.quality = LinkQuality()
        where = LinkTarget(name, address, self.quality)
        self._heartbeats = Dialer(local, where, StreamKind.LINK, counters, on_frame)
        self._raft = Dialer(local, where, StreamKind.RAFT, counters, on_frame)
        self._heartbeats.set_on_lost(self._reset_other_connections)
        self._bulk = BulkSender(local, where, counters)
        self._request_channel: grpc.aio.Channel | None = None
        self._closing: set[asyncio.Task[None]] = set()
        self._tasks = [
            asyncio.create_task(self._heartbeats.run(), name=f"link to {name}"),
            asyncio.create_task(self._raft.run(), name=f"raft to {name}"),
        ]
        for task in self._tasks:
            task.add_done_callback(_report_failure)

    @property
    def is_linked(self) -> bool:
        """Tell whether the heartbeat stream we dialled is up."""
        return self._heartbeats.connected

    async def wait_connected(self) -> None:
        """Return when both streams we dial are up."""
        await self._heartbeats.up.wait()
        await self._raft.up.wait()

    @property
    def rank(self) -> tuple[bool, float]:
        """Compare ways by this: the greater, the more likely does a message arrive."""
        return (self._raft.connected, self.received_at)

    @property
    def received_at(self) -> float:
        """When something last came back on the heartbeat stream (loop clock)."""
        return self._heartbeats.received_at if self._heartbeats.connected else 0.0

    def skip_backoff(self) -> None:
        """Try to reach the peer at once: it was just heard."""
        self._heartbeats.skip_backoff()
        self._raft.skip_backoff()

    def send_link(self, message: LinkMessage) -> None:
        """Send on the heartbeat stream we dialled."""
        self._heartbeats.send(message, 0)

    def send_raft(self, message: Message) -> None:
        """Send on the stream, or apart if it is large."""
        size = estimate_size(message)
        if size > BULK_THRESHOLD:
            self._bulk.send(message)
        else:
            self._raft.send(message, size)

    async def request(self, body: bytes, timeout: float) -> bytes:  # noqa: ASYNC109  # A deadline of gRPC's.
        """Return the peer's answer.

        Raises AioRpcError, WireFault, or PeerUnreachable if we hung up ourselves.
        """
        request = request_to_bytes(body)
        channel = self._request_channel
        if channel is None:
            channel = open_channel(self.address, self._name, self._local.credentials)
            self._request_channel = channel
        call = channel.unary_unary(f"/{SERVICE}/Ask", None, None)
        metadata = self._local.metadata
        try:
            response: bytes = await call(request, timeout=timeout, metadata=metadata)
        except asyncio.CancelledError:
            # gRPC says so too when the channel was closed under the call.
            if _is_being_cancelled():
                raise
            raise PeerUnreachableError(self._name, "the connection was lost") from None
        self._counters.count_sent(len(request))
        self._counters.count_received(len(response))
        return response_from_bytes(response)

    def _reset_other_connections(self) -> None:
        # What is dead for heartbeats is dead for the rest: the other connections
        # would only find out when TCP gives up.
        self._raft.reset()
        if self._request_channel is not None:
            task = asyncio.create_task(self._request_channel.close(None))
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)
            self._request_channel = None

    async def stop(self) -> None:
        """Hang up."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._bulk.stop()
        await asyncio.gather(*self._closing, return_exceptions=True)
        if self._request_channel is not None:
            await self._request_channel.close(None)


def _is_being_cancelled() -> bool:
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


def _report_failure(task: asyncio.Task[None]) -> None:
    # A fault in a callback ends its stream; it must not end unheard.
    if not task.cancelled() and (error := task.exception()) is not None:
        context = {"message": f"{task.get_name()} ended", "exception": error}
        task.get_loop().call_exception_handler(context)
