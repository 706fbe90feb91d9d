"""Resolve the host names of a load balancer's servers and peers for haproxy.cfg."""

import asyncio
import json
import math
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.model.proxy import ProxySpec
from clusterd.state.load_balancers.servers import canonical_ip

RESOLVE_WAIT = 1.0
"""Seconds that a sync waits for a lookup. A later answer causes another sync."""
RETRY_AFTER = 10.0
"""Seconds before a member's name, or one that did not resolve, is looked up again."""
STALE_AFTER = 60.0
"""Seconds for which the lookups of a known name must fail to be reported."""


@dataclass(frozen=True, slots=True)
class Resolved:
    """A spec with IP addresses only."""

    spec: ProxySpec
    missing: tuple[str, ...] = ()
    """The names whose servers and peers are left out."""
    stale: tuple[str, ...] = ()
    """The names that no longer resolve, and keep their last address."""


class HostResolver:
    """Looks up a node's name once, and a member's regularly.

    The results are saved and never expire, so a resolver that is down does not take
    servers out of their pools. `on_change` is called when one has changed.
    """

    def __init__(self, file: Path, on_change: Callable[[], None]) -> None:
        self._file, self._on_change = file, on_change
        self._known: dict[str, str] = {}
        with suppress(OSError, ValueError):
            self._known = dict(json.loads(file.read_bytes()))
        self._saved = dict(self._known)
        self._next_lookup: dict[str, float] = {}
        self._failing_since: dict[str, float] = {}
        self._running: dict[str, asyncio.Task[None]] = {}

    def close(self) -> None:
        """Cancel the lookups."""
        for task in self._running.values():
            task.cancel()

    async def resolve(self, spec: ProxySpec) -> Resolved:
        """Replace the host names in a spec. Raises OSError."""
        pools = {each.name: each for each in spec.balancer.pools}
        members = {e.host_name for p in pools.values() for e in p.members} - {""}
        hosts = {
            each.address
            for each in spec.servers
            if pools[each.pool].members[each.member].resource is not None
        }
        names = {e for e in (*hosts, *spec.peers.values()) if not canonical_ip(e)}
        names |= members
        if not names:
            return Resolved(spec)
        now = asyncio.get_running_loop().time()
        for name in sorted(names - self._running.keys()):
            if now >= self._next_lookup.get(name, 0.0):
                valid_for = RETRY_AFTER if name in members else math.inf
                self._running[name] = asyncio.create_task(
                    self._look_up(name, valid_for)
                )
        # A drain or a change of the writer must not wait for a name that is known.
        new = names - self._known.keys() - self._failing_since.keys()
        if awaited := [self._running[e] for e in new if e in self._running]:
            await asyncio.wait(awaited, timeout=RESOLVE_WAIT)
        if self._known != self._saved:
            write_atomically(
                self._file, json.dumps(self._known).encode(), durable=False
            )
            self._saved = dict(self._known)
        return self._with_addresses(spec, names, now)

    def _with_addresses(self, spec: ProxySpec, names: set[str], now: float) -> Resolved:
        known, missing = self._known, names - self._known.keys()
        servers = tuple(
            replace(each, address=known[each.address])
            if each.address in names
            else each
            for each in spec.servers
            if each.address not in missing
        )
        peers = {n: known.get(e, e) for n, e in spec.peers.items() if e not in missing}
        failing = self._failing_since
        stale = (e for e in names - missing if now - failing.get(e, now) > STALE_AFTER)
        return Resolved(
            replace(spec, servers=servers, peers=peers),
            tuple(sorted(missing)),
            tuple(sorted(stale)),
        )

    async def _look_up(self, name: str, valid_for: float) -> None:
        loop = asyncio.get_running_loop()
        found: list[str] = []
        with suppress(OSError, UnicodeError):
            infos = await loop.getaddrinfo(name, None, type=socket.SOCK_STREAM)
            found = [ip for each in infos if (ip := canonical_ip(str(each[4][0])))]
        del self._running[name]
        self._next_lookup[name] = loop.time() + (valid_for if found else RETRY_AFTER)
        if not found:
            self._failing_since.setdefault(name, loop.time())
            return
        has_failed = self._failing_since.pop(name, None) is not None
        is_changed = self._known.get(name) not in found
        if is_changed:
            # All nodes should choose alike, because a cookie depends on the address.
            alike = (each for each in found if (":" in each) == (":" in found[0]))
            self._known[name] = min(alike)
        if is_changed or has_failed:
            self._on_change()
