"""Disconnect a remote member or user that calls the peer port too often.

Refusing its calls is not enough, because each refusal takes time from the heartbeats.
"""

import asyncio
import contextlib
from collections.abc import Callable, Iterable
from urllib.parse import unquote

from clusterd.model.note import Level, Note
from clusterd.net.remote_limits import CALL_COST, TokenBucket
from clusterd.net.server_sockets import Address, Endpoint, endpoint, enforce

BLOCK_SECONDS = 60.0
ADDRESSES_MAX = 32
"""The kernel limits the size of the filter; the oldest address makes room."""


class Blocklist:
    """Counts the calls to one server by certificate, and blocks the callers' hosts."""

    def __init__(
        self, log: Callable[[Note], None], trusted_peers: Callable[[], Iterable[str]]
    ) -> None:
        """`trusted_peers` returns where full members are connected from."""
        self.port = 0
        self._log = log
        self._trusted_peers = trusted_peers
        self._buckets: dict[str, TokenBucket] = {}
        self._blocked_until: dict[Address, float] = {}
        self._to_close: set[Endpoint] = set()
        self._changed = asyncio.Event()
        self._enforcer: asyncio.Task[None] | None = None

    def count_call(self, name: str, peer: str) -> None:
        """Record a call with the certificate of `name` from the gRPC address `peer`."""
        now = asyncio.get_running_loop().time()
        if not self._buckets.setdefault(name, TokenBucket()).charge(CALL_COST, now):
            return
        source = _parse_peer(peer)
        self._to_close.add(source)
        if source[0] not in self._blocked_until:
            self._block(name, source[0], now)
        self._changed.set()
        if self._enforcer is None:
            self._enforcer = asyncio.create_task(self._enforce())

    def close(self) -> None:
        """Stop the background work."""
        if self._enforcer is not None:
            self._enforcer.cancel()

    def _block(self, name: str, address: Address, now: float) -> None:
        if any(_parse_peer(each)[0] == address for each in self._trusted_peers()):
            return
        if len(self._blocked_until) >= ADDRESSES_MAX:
            del self._blocked_until[next(iter(self._blocked_until))]
        self._blocked_until[address] = now + BLOCK_SECONDS
        text = (
            f"{name} makes too many calls; it is disconnected, and new connections from"
            f" {address} are ignored for {BLOCK_SECONDS:g} s"
        )
        fields = {"peer": name, "address": str(address)}
        self._log(
            Note(name="peer-blocked", level=Level.ERROR, text=text, fields=fields)
        )

    async def _enforce(self) -> None:
        clock = asyncio.get_running_loop()
        while True:
            first_end = min(self._blocked_until.values(), default=None)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(first_end):
                    await self._changed.wait()
            self._changed.clear()
            self._blocked_until = {
                address: end
                for address, end in self._blocked_until.items()
                if end > clock.time()
            }
            close, self._to_close = self._to_close, set()
            await asyncio.to_thread(enforce, self.port, [*self._blocked_until], close)


def _parse_peer(peer: str) -> Endpoint:
    """Read `ipv4:ADDRESS:PORT` or `ipv6:[ADDRESS]:PORT`, which gRPC escapes."""
    host, _, port = unquote(peer).partition(":")[2].rpartition(":")
    return endpoint(host.strip("[]"), int(port))
