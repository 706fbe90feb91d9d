"""Collect the CPU, memory and process usage of resources from all nodes."""

import asyncio
import contextlib
from collections.abc import Collection
from dataclasses import replace

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError
from clusterd.state.usage import Usage
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

PREFIX = b"usage"
PEER_TIMEOUT = 0.5
"""Seconds allowed for a peer's response; below the API's default timeout."""

_RESPONSE = Codec[tuple[Usage, ...]](tuple[Usage, ...])


async def collect_usage(
    engine: Engine, remotes: Collection[str] | None
) -> tuple[Usage, ...]:
    """Return the usage on the nodes that respond; see `Backend.usage`."""
    others = [m.name for m in engine.peers() if m.state is MemberState.ONLINE]
    found = await asyncio.gather(
        engine.usage(),
        _query_remotes(engine, remotes),
        *(_query_peer(engine, name) for name in others),
    )
    return tuple(each for usage in found for each in usage)


async def serve(engine: AnyEngine) -> bytes:
    """Return this node's resource usage to a peer."""
    return _RESPONSE.encode(await engine.usage())


async def _query_remotes(
    engine: Engine, wanted: Collection[str] | None
) -> tuple[Usage, ...]:
    names = [
        m.name for m in engine.state().remotes if wanted is None or m.name in wanted
    ]
    responses = await engine.remotes.request_all(names, PREFIX, PEER_TIMEOUT)
    found: list[Usage] = []
    for node, response in responses.items():
        if isinstance(response, bytes):
            with contextlib.suppress(DecodingError):
                usage = decode_for_display(_RESPONSE, response)
                found += (replace(each, node=node) for each in usage)
            await asyncio.sleep(0)
    return tuple(found)


async def _query_peer(engine: Engine, node: NodeName) -> tuple[Usage, ...]:
    try:
        return _RESPONSE.decode(
            await engine.network.request(node, PREFIX, PEER_TIMEOUT)
        )
    except (PeerUnreachableError, DecodingError):  # An older version cannot be decoded.
        return ()
