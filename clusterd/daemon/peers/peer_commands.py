"""Send commands directly to nodes: start an election, kill an agent, store a secret.

These commands bypass the Raft log.
"""

import asyncio
import contextlib
from dataclasses import dataclass

from clusterd.daemon.engine.full import Engine
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError

CAMPAIGN = b"lead"
CANCEL = b"end "
"""Kill an agent. Followed by the operation ID."""
LEGACY_DESTROY = b"forget"
"""Destroy the cluster (before log format 2). A space and the author may follow."""
SECRET = b"secret "
"""Store a secret. Followed by an encoded `Secret`."""
DONE = b"done"
PEER_TIMEOUT = 0.5
SECRET_TIMEOUT = 0.8
"""Seconds; long enough for a node that has just joined to catch up.

It is below the API's default timeout, so that an unresponsive member is reported
instead of failing the request.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Secret:
    """A secret to store; a value of None deletes it."""

    name: str
    value: str | None


async def send(engine: Engine, node: NodeName, request: bytes) -> None:
    """Send a command to one member. Best effort: the caller watches the state."""
    if node == engine.identity.name:
        await serve(engine, request)
        return
    with contextlib.suppress(PeerUnreachableError):
        await engine.request(node, request, PEER_TIMEOUT)


async def broadcast(
    engine: Engine,
    request: bytes,
    peer_timeout: float = PEER_TIMEOUT,
    *,
    to_witnesses: bool = True,
) -> tuple[NodeName, ...]:
    """Send a command to the other full members; return those that did not confirm."""
    others = [
        each.name for each in engine.peers() if to_witnesses or not each.is_witness
    ]

    async def is_missed(node: NodeName) -> bool:
        try:
            return await engine.network.request(node, request, peer_timeout) != DONE
        except PeerUnreachableError:
            return True

    missed = await asyncio.gather(*map(is_missed, others))
    return tuple(node for node, is_so in zip(others, missed, strict=True) if is_so)


async def broadcast_to_remotes(
    engine: Engine, request: bytes, peer_timeout: float
) -> tuple[NodeName, ...]:
    """Send a command to all remote members; return those that did not confirm."""
    names = [each.name for each in engine.state().remotes]
    found = await engine.remotes.request_all(names, request, peer_timeout)
    return tuple(node for node, response in found.items() if response != DONE)


async def serve(engine: Engine, request: bytes) -> bytes:
    """Execute a CAMPAIGN or CANCEL command on this node."""
    if request == CAMPAIGN:
        engine.request_leadership()
    elif request.startswith(CANCEL):
        engine.kill_agent(request.removeprefix(CANCEL).decode())
    return DONE
