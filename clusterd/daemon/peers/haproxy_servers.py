"""Query HAProxy resources on any node and set their backend servers' states.

The requests go through the resource's agent.
"""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.agents.ocf import exit_reason
from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.executor.inputs import AgentExited
from clusterd.model.agent import AgentName
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.status import Operation
from clusterd.net.errors import PeerUnreachableError
from clusterd.state.activity import is_active
from clusterd.state.haproxy_reports import Balancer, Server
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

PREFIX = b"balancer "
"""Prefix of the peer request."""
AGENT = "HAProxy"
AGENT_TIMEOUT = 3.0
"""Seconds allowed for the agent call."""
GRACE = 0.5
"""Additional seconds allowed for a peer's response."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """A balancer request: query `resources`, or set `server` to `state` in them."""

    resources: tuple[ResourceName, ...]
    server: str = ""
    state: str = ""


_REQUEST = Codec[Wanted](Wanted)
_BALANCERS = Codec[tuple[Balancer, ...]](tuple[Balancer, ...])
_SERVERS = Codec[tuple[Server, ...]](tuple[Server, ...])


async def query_balancers(engine: Engine, query: Wanted) -> tuple[Balancer, ...]:
    """Send the request to the balancers on all online nodes; return their results."""
    nodes = [
        each.name
        for each in engine.state().members
        if each.state is MemberState.ONLINE
        and any(_running_balancers(engine, each.name, query.resources))
    ]
    found = await asyncio.gather(*(_query_node(engine, each, query) for each in nodes))
    return tuple(each for balancers in found for each in balancers)


async def serve(engine: AnyEngine, request: bytes) -> bytes:
    """Serve a peer's balancer request."""
    query = _REQUEST.decode(request.removeprefix(PREFIX))
    return _BALANCERS.encode(await _query_local(engine, query))


async def _query_node(
    engine: Engine, node: NodeName, query: Wanted
) -> tuple[Balancer, ...]:
    if node == engine.identity.name:
        return await _query_local(engine, query)
    known = list(_running_balancers(engine, node, query.resources))
    request = PREFIX + _REQUEST.encode(query)
    try:
        response = await engine.request(node, request, AGENT_TIMEOUT + GRACE)
        found = decode_for_display(_BALANCERS, response)
        return tuple(replace(each, node=node) for each in found)
    except PeerUnreachableError as error:
        problem = error.cause
    except DecodingError:
        problem = (
            f"the clusterd version on {node} does not support load balancer requests"
        )
    names = [history_name(each.instance) for each in known]
    return tuple(Balancer(node=node, resource=n, trouble=problem) for n in names)


async def _query_local(engine: AnyEngine, query: Wanted) -> tuple[Balancer, ...]:
    node = engine.identity.name
    running = _running_balancers(engine, node, query.resources)
    return tuple(
        await asyncio.gather(*(_call_agent(engine, e, query) for e in running))
    )


def _running_balancers(
    engine: AnyEngine, node: NodeName, resources: tuple[ResourceName, ...]
) -> Iterator[Operation]:
    """Yield the start operation of each balancer that is active on `node`."""
    for history in engine.state().status.histories_on(node):
        started = history.started
        if (
            started is not None
            and history_name(history.instance) in resources
            and AgentName.parse(started.agent).type == AGENT
            and is_active(history)
        ):
            yield started


async def _call_agent(engine: AnyEngine, started: Operation, query: Wanted) -> Balancer:
    meta = {"server": query.server, "state": query.state}
    exited = await engine.call_agent(
        replace(
            started,
            operation="set-server" if query.server else "servers",
            timeout=AGENT_TIMEOUT,
            interval=0.0,
            meta={**started.meta, **meta},
        )
    )
    problem = _error_text(exited)
    balancer = Balancer(
        node=started.node, resource=history_name(started.instance), trouble=problem
    )
    if problem or query.server:
        return balancer
    return replace(balancer, servers=_SERVERS.decode(exited.stdout.encode()))


def _error_text(exited: AgentExited) -> str:
    if exited.status == 0:
        return ""
    if exited.timed_out:
        return f"no response within {AGENT_TIMEOUT:g} s"
    return exit_reason(exited.stderr) or exited.error or f"exit {exited.status}"
