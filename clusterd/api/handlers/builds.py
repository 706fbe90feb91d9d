"""API methods that report the running builds and reload clusterd's processes."""

from typing import cast

from clusterd.api.arguments import known_member
from clusterd.api.context import RequestContext
from clusterd.api.errors import usage_error
from clusterd.api.peers import TOO_OLD_TO_RELOAD, collect_builds
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup
from clusterd.model.names import NodeName
from clusterd.model.user import Role
from clusterd.wire.peer_calls import RELOAD, Cause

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
        collect_builds(context.backend, frozenset(nodes) or None),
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
    requests = dict.fromkeys(nodes, processes)
    found = await context.await_change(context.backend.gather(RELOAD, requests))
    refused: dict[str, Json] = {
        node: TOO_OLD_TO_RELOAD if each.cause is Cause.UNSUPPORTED else each.text
        for node, each in found.by_node.items()
        if each is not None
    }
    return {"refused": refused}


def _named(context: RequestContext) -> list[NodeName]:
    names = dict.fromkeys(context.arguments.texts("nodes"))
    return [known_member(NodeName(each), context.state()).name for each in names]


def _own(context: RequestContext) -> list[NodeName]:
    return [name] if (name := context.backend.live().node) else []
