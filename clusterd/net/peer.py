"""One other member: a way to each of its addresses, and which to take.

Heartbeats go every way, so that one that works is enough. What must arrive once
takes the way on which an answer came last; it is left after a few silent heartbeats,
long before anybody thinks of an election.
"""

import asyncio
from collections.abc import Callable, Sequence

from clusterd.membership.heartbeat import LinkMessage
from clusterd.model.names import NodeName
from clusterd.net.addresses import links_of
from clusterd.net.link import Link
from clusterd.net.local_node import LocalNode
from clusterd.net.statistics import TrafficCounters
from clusterd.raft.message import Message
from clusterd.wire.frame import Frame

_FAILOVER_HEARTBEATS = 2.5
"""Silent heartbeats after which another way is taken, if one was heard since."""


class Peer:
    """Sends to one member, whichever of its links work."""

    def __init__(
        self,
        local: LocalNode,
        name: NodeName,
        address: str,
        counters: TrafficCounters,
        on_frame: Callable[[NodeName, Frame], None],
    ) -> None:
        """`address`: `host:port`, or several with commas, the most wanted first."""
        self.address = address
        self._failover_timeout = _FAILOVER_HEARTBEATS * local.heartbeat
        self.links: Sequence[Link] = tuple(
            Link(local, name, each, counters, on_frame) for each in links_of(address)
        )
        self._active = self.links[0]

    @property
    def is_linked(self) -> bool:
        """Tell whether a heartbeat stream that we dialled is up."""
        return any(each.is_linked for each in self.links)

    async def wait_connected(self) -> None:
        """Return when every stream to it is up."""
        await asyncio.gather(*(each.wait_connected() for each in self.links))

    @property
    def active_link(self) -> Link:
        """The way to take now."""
        if len(self.links) > 1:
            now = asyncio.get_running_loop().time()
            if now - self._active.received_at > self._failover_timeout:
                self._active = max(self.links, key=lambda each: each.rank)
        return self._active

    def skip_backoff(self) -> None:
        """Try to reach the peer at once: it was just heard."""
        for each in self.links:
            each.skip_backoff()

    def send_link(self, message: LinkMessage) -> None:
        """Send a heartbeat on every stream we dialled."""
        for each in self.links:
            each.send_link(message)

    def send_raft(self, message: Message) -> None:
        """Send a consensus message, once."""
        self.active_link.send_raft(message)

    async def request(self, body: bytes, timeout: float) -> bytes:  # noqa: ASYNC109  # A deadline of gRPC's.
        """Return the peer's answer; raises as `Way.ask` does."""
        return await self.active_link.request(body, timeout)

    async def stop(self) -> None:
        """Hang up."""
        await asyncio.gather(*(each.stop() for each in self.links))
