"""Manage all outbound connections to one IP address of another cluster node."""

import asyncio
from collections.abc import Callable

import grpc

from clusterd.membership.heartbeat import LinkMessage, RenewAck
from clusterd.model.names import NodeName
from clusterd.net.bulk import BulkSender
from clusterd.net.channels import open_channel
from clusterd.net.datagram_link import DatagramLink
from clusterd.net.dialer import Dialer
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.link_quality import LinkQuality, LinkTarget
from clusterd.net.local_node import LocalNode
from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import SERVICE, StreamKind
from clusterd.raft.message import Message
from clusterd.wire.bulk import request_to_bytes, response_from_bytes
from clusterd.wire.frame import Frame, Welcome
from clusterd.wire.raft import estimate_size

BULK_THRESHOLD = 1024 * 1024
"""Raft messages above this many bytes are sent in chunks, outside the stream."""


class Link:
    """A heartbeat stream, a Raft stream, bulk transfers and requests.

    Each has its own TCP connection. A member has one link for each of its addresses.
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
        target = LinkTarget(name, address, self.quality)
        self._heartbeats = Dialer(local, target, StreamKind.LINK, counters, on_frame)
        self._raft = Dialer(local, target, StreamKind.RAFT, counters, on_frame)
        self.datagrams = DatagramLink(local, address)
        self._heartbeats.on_connected = self._on_connected
        self._heartbeats.on_lost = self._reset_other_connections
        self._bulk = BulkSender(local, target, counters)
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
        """Whether the outbound heartbeat stream is connected."""
        return self._heartbeats.connected

    async def wait_connected(self) -> None:
        """Wait until both outbound streams have connected."""
        await self._heartbeats.up.wait()
        await self._raft.up.wait()

    @property
    def rank(self) -> tuple[bool, float]:
        """Sort key for failover: a higher rank is more likely to deliver."""
        return (self._raft.connected, self.received_at)

    @property
    def received_at(self) -> float:
        """Loop time of the last data on the heartbeat stream; 0 while it is down."""
        return self._heartbeats.received_at if self._heartbeats.connected else 0.0

    @property
    def last_data_at(self) -> float:
        """Loop time of the last data on a heartbeat stream, also one that has ended."""
        return self._heartbeats.received_at

    def skip_backoff(self) -> None:
        """Reconnect without delay, because the peer has just connected to us."""
        self._heartbeats.skip_backoff()
        self._raft.skip_backoff()

    def send_link(self, message: LinkMessage) -> None:
        """Send a message on the heartbeat stream."""
        self._heartbeats.send(message, 0)

    @property
    def is_sending(self) -> bool:
        """Whether a heartbeat is about to be written, which others can join."""
        return self._heartbeats.has_queued and self._heartbeats.can_share

    def record_ack(self, ack: RenewAck) -> None:
        """Record an acknowledgement that arrived on the peer's stream to us."""
        self._heartbeats.record_ack(ack)

    def send_raft(self, message: Message) -> None:
        """Send a Raft message on the stream, or as a bulk transfer if it is large.

        An idle cluster's Raft heartbeats travel with the renewals. While entries are
        unconfirmed they stay behind those, so that a stream that cannot deliver entries
        still causes an election.
        """
        size = estimate_size(message)
        if message.kind.is_heartbeat and self.is_sending and self._raft.is_confirmed:
            self._heartbeats.send(message, size)
        elif size > BULK_THRESHOLD:
            self._bulk.send(message)
        else:
            self._raft.send(message, size)

    async def request(self, body: bytes, timeout: float) -> bytes:  # noqa: ASYNC109  # A gRPC deadline.
        """Send a request and return the response.

        Raises AioRpcError, WireError, or PeerUnreachableError if we closed the channel.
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
            # gRPC also raises this if the channel is closed during the call.
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise PeerUnreachableError(self._name, "the connection was lost") from None
        self._counters.count_sent(len(request))
        self._counters.count_received(len(response))
        return response_from_bytes(response)

    def _on_connected(self, welcome: Welcome) -> None:
        self.datagrams.set_ticket(welcome.ticket)
        self._raft.skip_backoff()

    def _reset_other_connections(self) -> None:
        # The other connections share the failed path, but would only notice when TCP
        # times out.
        self._raft.reset()
        if self._request_channel is not None:
            task = asyncio.create_task(self._request_channel.close(None))
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)
            self._request_channel = None

    async def stop(self) -> None:
        """Close all connections."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._tasks.clear()  # Their tracebacks keep the connections open.
        await self.datagrams.stop()
        await self._bulk.stop()
        await asyncio.gather(*self._closing, return_exceptions=True)
        if self._request_channel is not None:
            await self._request_channel.close(None)


def _report_failure(task: asyncio.Task[None]) -> None:
    # An exception in a callback ends its stream, so it must be reported.
    if not task.cancelled() and (error := task.exception()) is not None:
        context = {"message": f"{task.get_name()} ended", "exception": error}
        task.get_loop().call_exception_handler(context)
