"""Transfer large Raft messages (snapshots) in chunks, on a separate connection."""

import asyncio

import grpc

from clusterd.net.channels import open_channel
from clusterd.net.grpc_errors import describe_rpc_error
from clusterd.net.link_quality import LinkTarget
from clusterd.net.local_node import LocalNode
from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import SERVICE, Stream
from clusterd.raft.message import Message
from clusterd.wire.bulk import ChunkAssembler, chunks

TRANSFER_TIMEOUT = 30.0
"""Seconds after which a transfer is abandoned; Raft then resends."""
_CHANNEL_OPTIONS = {"grpc.dscp": 0}
"""A snapshot must not fill the switch queue of the heartbeats."""


async def receive_bulk_message(stream: Stream) -> tuple[Message, int]:
    """Read a chunked message; return it and its size. Raises DecodingError."""
    assembly = ChunkAssembler()
    while isinstance(data := await stream.read(), bytes):
        assembly.add(data)
    return assembly.message(), assembly.size


class BulkSender:
    """Sends large messages to one peer, one at a time."""

    def __init__(
        self, local: LocalNode, target: LinkTarget, counters: TrafficCounters
    ) -> None:
        self._local = local
        self._target = target
        self._counters = counters
        self._sending: asyncio.Task[None] | None = None

    def send(self, message: Message) -> None:
        """Start a transfer. If one is in progress, drop the message; Raft resends."""
        if self._sending is not None and not self._sending.done():
            self._counters.dropped += 1
            return
        self._sending = asyncio.create_task(self._send(message))

    async def stop(self) -> None:
        """Cancel the transfer in progress."""
        if self._sending is not None:
            self._sending.cancel()
            await asyncio.gather(self._sending, return_exceptions=True)

    async def _send(self, message: Message) -> None:
        address, quality = self._target.address, self._target.quality
        try:
            async with asyncio.timeout(TRANSFER_TIMEOUT):
                await self._transfer(message)
        except grpc.aio.AioRpcError as error:
            self._counters.dropped += 1
            quality.last_error = describe_rpc_error(error, address, self._local)
        except (TimeoutError, asyncio.InvalidStateError):
            self._counters.dropped += 1
            quality.last_error = f"{address}: sending a large Raft message timed out"

    async def _transfer(self, message: Message) -> None:
        address, peer = self._target.address, self._target.peer
        async with open_channel(
            address, peer, self._local.credentials, _CHANNEL_OPTIONS
        ) as channel:
            start = channel.stream_unary(f"/{SERVICE}/Bulk", None, None)
            call = start(None, metadata=self._local.metadata)
            size = 0
            for piece in chunks(message):
                await call.write(piece)
                size += len(piece)
            await call.done_writing()
            await call
            self._counters.count_sent(size)
