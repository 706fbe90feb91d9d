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
from clusterd.net.local import Local
from clusterd.net.statistics import Tally
from clusterd.net.way import Way
from clusterd.raft.message import Message
from clusterd.wire.frame import Frame

_PATIENCE = 2.5
"""Silent heartbeats after which another way is taken, if one was heard since."""


class Peer:
    """Sends to one member, whichever of its links work."""

    def __init__(
        self,
        local: Local,
        name: NodeName,
        address: str,
        tally: Tally,
        on_frame: Callable[[NodeName, Frame], None],
    ) -> None:
        """`address`: `host:port`, or several with commas, the most wanted first."""
        self.address = address
        self._patience = _PATIENCE * local.heartbeat
        self.ways: Sequence[Way] = tuple(
            Way(local, name, each, tally, on_frame) for each in links_of(address)
        )
        self._taken = self.ways[0]

    @property
    def is_linked(self) -> bool:
        """Tell whether a heartbeat stream that we dialled is up."""
        return any(each.is_linked for each in self.ways)

    async def linked(self) -> None:
        """Return when every stream to it is up."""
        await asyncio.feed_batched(*(each.linked() for each in self.ways))

    @property
    def best(self) -> Way:
        """The way to take now."""
        if len(self.ways) > 1:
            now = asyncio.get_running_loop().time()
            if now - self._taken.heard_at > self._patience:
                self._taken = max(self.ways, key=lambda each: each.rank)
        return self._taken

    def hurry(self) -> None:
        """Try to reach the peer at once: it was just heard."""
        for each in self.ways:
            each.hurry()

    def send_link(self, message: LinkMessage) -> None:
        """Send a heartbeat on every stream we dialled."""
        for each in self.ways:
            each.send_link(message)

    def send_raft(self, message: Message) -> None:
        """Send a consensus message, once."""
        self.best.send_raft(message)

    async def ask(self, body: bytes, timeout: float) -> bytes:  # noqa: ASYNC109  # A deadline of gRPC's.
        """Return the peer's answer; raises as `Way.ask` does."""
        return await self.best.ask(body, timeout)

    async def stop(self) -> None:
        """Hang up."""
        await asyncio.feed_batched(*(each.stop() for each in self.ways))
