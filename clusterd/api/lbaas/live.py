"""Read the current state of a load balancer, and ask its HAProxy."""

import asyncio
from dataclasses import replace
from typing import cast

from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    no_quorum,
)
from clusterd.api.handlers.load_balancers import describe_from_holder
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.objects import ObjectTree
from clusterd.state.load_balancers.documents import LoadBalancerDocument
from clusterd.state.load_balancers.servers import find_balancer
from clusterd.state.replicated import Replicated

STATISTICS = {
    "active_connections": "sessions",
    "total_connections": "total_sessions",
    "bytes_in": "bytes_in",
    "bytes_out": "bytes_out",
    "request_errors": "errors",
}


def current_state(context: RequestContext) -> Replicated:
    """Return the state; Octavia's documents cannot say that they are out of date."""
    state, live = context.state(), context.backend.live()
    if not live.has_majority:
        raise no_quorum(live, is_read=True)
    return state


async def live_document(
    context: RequestContext, state: Replicated, tree: ObjectTree
) -> LoadBalancerDocument | None:
    """Return what the holder of the address sees; None if it is being deleted."""
    if (found := find_balancer(state, tree.name)) is None:
        return None
    # A silent holder must not use up the time of a request that has been committed.
    left = context.deadline - asyncio.get_running_loop().time()
    limited = replace(context, request=replace(context.request, timeout=max(0.0, left)))
    return await describe_from_holder(limited, state, found[0])


def listener_statistics(
    tree: ObjectTree, live: LoadBalancerDocument | None
) -> dict[str, dict[str, int]]:
    """Return Octavia's counters by listener id, for those that HAProxy reported."""
    ids = {each.key: each.id for each in tree.children(tree.root, kinds.LISTENER)}
    return {
        ids[each["name"]]: {key: traffic[own] for key, own in STATISTICS.items()}
        for each in (live["listeners"] if live else ())
        if each["name"] in ids and (traffic := cast("dict[str, int]", each["traffic"]))
    }
