"""What a person wants of one member at once, past the log: to lead, to end an agent."""

import asyncio
import contextlib
from dataclasses import dataclass

from clusterd.daemon.engine import Engine
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError

CAMPAIGN = b"lead"
CANCEL = b"end "
"""Followed by the id of an operation."""
LEGACY_DESTROY = b"forget"
"""Destroy the cluster (before log format 2). A space and the author may follow."""
SECRET = b"secret "
"""Followed by a `Secret`: keep it."""
DONE = b"done"
PEER_TIMEOUT = 0.5
SECRET_TIMEOUT = 0.8
"""Seconds: a node that has just joined has to catch up first. Below the API's default
timeout, so that a silent member is reported instead of failing the request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Secret:
    """A secret for every member; None: they shall forget it."""

    name: str
    value: str | None


async def send(engine: Engine, node: NodeName, request: bytes) -> None:
    """Have a member obey. The log tells what came of it; who wants it asks again."""
    if node == engine.identity.name:
        execute(engine, request)
        return
    with contextlib.suppress(PeerUnreachableError):
        await engine.network.request(node, request, PEER_TIMEOUT)


async def broadcast(
    engine: Engine, request: bytes, peer_timeout: float = PEER_TIMEOUT
) -> tuple[NodeName, ...]:
    """Have all others obey; return those that did not answer."""
    others = [m.name for m in engine.state().members if m.name != engine.identity.name]

    async def is_missed(node: NodeName) -> bool:
        try:
            return await engine.network.request(node, request, peer_timeout) != DONE
        except PeerUnreachableError:
            return True

    missed = await asyncio.gather(*map(is_missed, others))
    return tuple(node for node, is_so in zip(others, missed, strict=True) if is_so)


async def serve(engine: Engine, request: bytes) -> bytes:
    """Obey another member."""
    execute(engine, request)
    return DONE


def execute(engine: Engine, request: bytes) -> None:
    """Do here what was asked for."""
    if request == CAMPAIGN:
        engine.request_leadership()
    elif request.startswith(CANCEL):
        engine.kill_agent(request.removeprefix(CANCEL).decode())
