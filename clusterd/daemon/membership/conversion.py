"""Convert a non-voter to a remote member, as `clusterctl node convert` does.

The voter that received the command sends the node a join token for this one purpose.
The node joins with it under its own ID, which commits the conversion, and restarts its
engine as a remote member. Its runner, guard and resources keep running.
"""

import asyncio

from clusterd.api.backend import TokenOptions
from clusterd.api.errors import request_error
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.enrolment import issue_token
from clusterd.daemon.paths import Paths
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.wire.peer_calls import CONVERT, CONVERTED

TIMEOUT = 30.0
_POLL_INTERVAL = 0.1


async def convert(engine: Engine, paths: Paths, node: NodeName, author: str) -> None:
    """Return once `node` runs as a remote member. Raises RequestRefusedError."""
    options = TokenOptions(
        valid_for=2 * TIMEOUT, author=author, kind=MemberKind.REMOTE, converts=node
    )
    token = await issue_token(engine, paths, options)
    failure = await engine.calls.call(CONVERT, node, token.text)
    # A node that is quick to convert closes the connection before it responds.
    if failure is not None and not engine.state().is_remote(node):
        text = f"cannot convert {node}: {failure.text}"
        raise request_error("E-JOIN", text, "clusterctl cluster health")
    try:
        async with asyncio.timeout(TIMEOUT):
            while await engine.calls.call(CONVERTED, node, None) is not None:  # noqa: ASYNC110
                await asyncio.sleep(_POLL_INTERVAL)
    except TimeoutError:
        text = f"{node} did not confirm its conversion within {TIMEOUT:.0f} s"
        hint = f"on {node}: journalctl -u clusterd"
        if engine.state().is_remote(node):
            hint += (
                "; to finish it, run `clusterctl cluster join TOKEN` there with a token"
                " for remote members, then repeat this command"
            )
        raise request_error("E-JOIN", text, hint) from None
