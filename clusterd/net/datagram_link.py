"""Repeat the renewals of one link as datagrams while its heartbeat stream is stalled.

TCP doubles its retransmission timeout, and a new connection takes several round trips.
A datagram arrives as soon as the path works again.
"""

import asyncio
import contextlib

from clusterd.membership.heartbeat import LinkMessage, Renew, RenewAck
from clusterd.net.datagrams import Destination, resolve
from clusterd.net.local_node import LocalNode

STALLED_AFTER = 1.5
"""Heartbeat intervals without data after which a stream counts as stalled."""
BRIDGES_FOR = 60.0
"""Seconds without data after which datagrams no longer replace a stream."""
_COPIES_PER_HEARTBEAT = 5


class DatagramLink:
    """Sends datagrams to one address of a peer, once that has issued a ticket."""

    def __init__(self, local: LocalNode, address: str) -> None:
        self._local = local
        self._address = address
        self._ticket = b""
        self._destination: Destination | None = None
        self._resolving: asyncio.Task[None] | None = None
        self._sequence = 0
        self._timer: asyncio.TimerHandle | None = None

    def set_ticket(self, ticket: bytes) -> None:
        """Use the ticket of a new stream; a daemon before 0.4.0 issues none."""
        self._ticket = ticket
        if ticket and (self._resolving is None or self._resolving.done()):
            self._resolving = asyncio.create_task(self._resolve())

    def send(self, message: LinkMessage) -> bool:
        """Send one datagram; return False if that is not possible yet."""
        if not self._ticket or self._destination is None:
            return False
        self._local.datagrams.send(message, self._ticket, self._destination)
        return True

    def back_up(self, renew: Renew, stream_silence: float) -> None:
        """Repeat a renewal until it is acknowledged, if the stream is stalled."""
        self._stop_repeating()
        if STALLED_AFTER * self._local.heartbeat < stream_silence < BRIDGES_FOR:
            self._sequence = renew.sequence
            self._repeat(renew, _COPIES_PER_HEARTBEAT)

    def record_ack(self, ack: RenewAck) -> None:
        """Stop repeating the acknowledged renewal."""
        if ack.sequence == self._sequence:
            self._stop_repeating()

    async def stop(self) -> None:
        """End the background work."""
        self._stop_repeating()
        if self._resolving is not None:
            self._resolving.cancel()
            await asyncio.gather(self._resolving, return_exceptions=True)

    def _repeat(self, renew: Renew, copies: int) -> None:
        if self.send(renew) and copies > 1:
            pause = self._local.heartbeat / _COPIES_PER_HEARTBEAT
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(pause, self._repeat, renew, copies - 1)

    def _stop_repeating(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def _resolve(self) -> None:
        with contextlib.suppress(OSError):  # The stream reports that.
            self._destination = await resolve(self._address)
