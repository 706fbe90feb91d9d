"""Convert a non-voter to a remote member, as `clusterctl node convert` does.

The voter that received the command sends the node a join token for this one purpose.
The node joins with it under its own ID, which commits the conversion, and restarts its
engine as a remote member. Its runner, guard and resources keep running.
"""

import asyncio
import contextlib

from clusterd.api.backend import TokenOptions
from clusterd.api.errors import request_error
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.enrolment import issue_token
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.peer_commands import DONE
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError

CONVERT = b"convert "
"""Peer request, followed by the token. It is answered before the conversion begins."""
CONFIRM = b"converted"
"""Request to a remote member, which confirms once it has received its view."""

TIMEOUT = 30.0
_REQUEST_TIMEOUT = 5.0
_POLL_INTERVAL = 0.1


async def convert(engine: Engine, paths: Paths, node: NodeName, author: str) -> None:
    """Return once `node` runs as a remote member. Raises RequestRefusedError."""
    options = TokenOptions(
        valid_for=2 * TIMEOUT, author=author, kind=MemberKind.REMOTE, converts=node
    )
    request = CONVERT + (await issue_token(engine, paths, options)).text.encode()
    try:
        response = await engine.network.request(node, request, _REQUEST_TIMEOUT)
    except PeerUnreachableError as error:
        response = error.cause.encode()
    # A node that is quick to convert closes the connection before it responds.
    if response != DONE and not _is_remote(engine, node):
        text = f"cannot convert {node}: {response.decode(errors='replace')}"
        raise request_error("E-JOIN", text, "clusterctl cluster health")
    try:
        async with asyncio.timeout(TIMEOUT):
            while not await _has_confirmed(engine, node):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_INTERVAL)
    except TimeoutError:
        text = f"{node} did not confirm its conversion within {TIMEOUT:.0f} s"
        hint = f"on {node}: journalctl -u clusterd"
        if _is_remote(engine, node):
            hint += (
                "; to finish it, run `clusterctl cluster join TOKEN` there with a token"
                " for remote members, then repeat this command"
            )
        raise request_error("E-JOIN", text, hint) from None


def _is_remote(engine: Engine, node: NodeName) -> bool:
    member = engine.state().member(node)
    return member is not None and member.is_remote


async def _has_confirmed(engine: Engine, node: NodeName) -> bool:
    with contextlib.suppress(PeerUnreachableError):
        return await engine.remotes.request(node, CONFIRM, _REQUEST_TIMEOUT) == DONE
    return False
