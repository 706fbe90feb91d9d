"""Resolve cluster nodes' host names to IP addresses for the generated haproxy.cfg."""

import asyncio
import json
import math
import socket
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.model.proxy import ProxySpec
from clusterd.state.load_balancers.servers import canonical_ip

RESOLVE_TIMEOUT = 1.0
"""Seconds that a sync waits for the resolver."""
RETRY_AFTER = 10.0
"""Seconds before a name that did not resolve is looked up again."""


class HostResolver:
    """Resolves each name once per daemon start.

    The results are saved, so a resolver that is down at the next start does not take
    servers out of their pools.
    """

    def __init__(self, file: Path) -> None:
        self._file = file
        self._known: dict[str, str] = {}
        self._next_lookup: dict[str, float] = {}
        with suppress(OSError, ValueError):
            self._known = dict(json.loads(file.read_bytes()))

    async def resolve(self, spec: ProxySpec) -> tuple[ProxySpec, tuple[str, ...]]:
        """Return the spec with IP addresses only, and the names that it lacks.

        Raises OSError.
        """
        pools = {each.name: each for each in spec.balancer.pools}
        hosts = {
            each.address
            for each in spec.servers
            if pools[each.pool].members[each.member].resource is not None
        }
        names = {e for e in (*hosts, *spec.peers.values()) if not canonical_ip(e)}
        if not names:
            return spec, ()
        before = dict(self._known)
        await asyncio.gather(*(self._look_up(each) for each in names))
        known = self._known
        if known != before:
            write_atomically(self._file, json.dumps(known).encode(), durable=False)
        missing = names - known.keys()
        servers = tuple(
            replace(each, address=known[each.address])
            if each.address in names
            else each
            for each in spec.servers
            if each.address not in missing
        )
        peers = {n: known.get(e, e) for n, e in spec.peers.items() if e not in missing}
        return replace(spec, servers=servers, peers=peers), tuple(sorted(missing))

    async def _look_up(self, name: str) -> None:
        loop = asyncio.get_running_loop()
        if loop.time() < self._next_lookup.get(name, 0.0):
            return
        found: list[str] = []
        with suppress(OSError, UnicodeError):  # This includes TimeoutError.
            async with asyncio.timeout(RESOLVE_TIMEOUT):
                infos = await loop.getaddrinfo(name, None, type=socket.SOCK_STREAM)
            found = [ip for each in infos if (ip := canonical_ip(str(each[4][0])))]
        if found and self._known.get(name) not in found:
            self._known[name] = found[0]
        self._next_lookup[name] = math.inf if found else loop.time() + RETRY_AFTER
