"""API methods that report the running builds and reload clusterd's processes."""

import asyncio
from typing import cast

from clusterd.api.arguments import known_member
from clusterd.api.context import RequestContext
from clusterd.api.errors import usage_error
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model.names import NodeName
from clusterd.model.user import Role

methods = MethodGroup("Builds")

_STEPS = (("daemon",), ("guard",), ("runner",), ("guard", "runner"))


@methods.request("builds", Role.READ, args="nodes? local?", result="nodes")
async def list_builds(context: RequestContext) -> Json:
    """Return the installed build of each node, and those that its processes run.

    `nodes` or `local` limits the result. It works without a cluster.
    """
    is_local = context.arguments.flag("local")
    nodes = _own(context) if is_local else _named(context)
    found = await context.await_read(
        context.backend.builds(frozenset(nodes)),
        "the nodes did not report their builds",
    )
    return {"nodes": cast("Json", found)}


@methods.request("node-reload", Role.ADMIN, args="processes nodes?", result="refused")
async def reload_processes(context: RequestContext) -> Json:
    """Begin to replace processes with the installed build, on `nodes` or on this node.

    `processes` is `daemon`, or `guard` and `runner`, or one of those two. `refused` has
    the reason for each node that did not begin. `builds` reports the outcome.
    """
    processes = tuple(sorted(context.arguments.texts("processes")))
    if processes not in _STEPS:
        raise usage_error("`processes` must be daemon, or guard and/or runner")
    nodes = _named(context) or [context.backend.live().node]
    requests = (context.backend.reload_processes(each, processes) for each in nodes)
    refusals = await context.await_change(asyncio.gather(*requests))
    return {"refused": {n: why for n, why in zip(nodes, refusals, strict=True) if why}}


def _named(context: RequestContext) -> list[str]:
    names = dict.fromkeys(context.arguments.texts("nodes"))
    return [known_member(NodeName(each), context.state()).name for each in names]


def _own(context: RequestContext) -> list[str]:
    return [name] if (name := context.backend.live().node) else []
