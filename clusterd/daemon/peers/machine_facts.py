"""Collect system information from the full members for `clusterctl report`."""

import asyncio
import json
import subprocess
import sys
import zlib

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError

PREFIX = b"report"
PEER_TIMEOUT = 8.0
"""Seconds allowed for a peer's response; its own commands time out earlier."""
RESPONSE_BYTES = 3_000_000
"""Limit on one node's compressed response, which must fit in one peer message."""
_COMMAND = (sys.executable, "-m", "clusterd.host.machine_facts")

Facts = dict[str, str]
"""File contents by file name."""


async def collect_facts(engine: AnyEngine) -> dict[str, Facts]:
    """Return each node's system information, or an `error.txt` if it has none.

    Remote members are left out, because there may be a thousand; each reports itself.
    """
    own = engine.identity.name
    if not isinstance(engine, Engine):
        return {own: json.loads(zlib.decompress(await serve()))}
    others = [m.name for m in engine.peers() if m.state is not MemberState.OFFLINE]
    found = await asyncio.gather(
        serve(), *(_query_peer(engine, name) for name in others)
    )
    return {
        name: json.loads(zlib.decompress(response))
        if isinstance(response, bytes)
        else response
        for name, response in zip((own, *others), found, strict=True)
    }


async def serve() -> bytes:
    """Return this machine's system information as compressed JSON."""
    try:
        done = await asyncio.to_thread(
            subprocess.run,
            _COMMAND,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=False,
            timeout=PEER_TIMEOUT,
        )
        output = done.stdout or json.dumps({"error.txt": str(done)}).encode()
    except subprocess.TimeoutExpired as error:
        output = json.dumps({"error.txt": str(error)}).encode()
    response = zlib.compress(output)
    if len(response) > RESPONSE_BYTES:
        return zlib.compress(b'{"error.txt": "the system information is too large"}')
    return response


async def _query_peer(engine: Engine, node: NodeName) -> bytes | Facts:
    try:
        return await engine.network.request(node, PREFIX, PEER_TIMEOUT)
    except PeerUnreachableError as error:
        return {"error.txt": f"{node} did not respond: {error.cause}\n"}
