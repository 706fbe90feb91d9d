"""Assign all top-level resources to nodes, in priority order.

Scheduler rules: PLC-28..30.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.assign import dispatch
from clusterd.policy.assign.bundle import assign_bundle
from clusterd.policy.assign.clone import assign_clone
from clusterd.policy.assign.colocation_scores import scratch_scores
from clusterd.policy.assign.group import assign_group
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.assign.primitive import assign_primitive
from clusterd.policy.assign.ranking import ranked
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

dispatch.ASSIGNERS.update(
    {
        Kind.PRIMITIVE: assign_primitive,
        Kind.GROUP: assign_group,
        Kind.CLONE: assign_clone,
        Kind.BUNDLE: assign_bundle,
    }
)


def assign_all(w: World) -> None:
    """Assign every resource, remote connections first (PLC-30)."""
    sort_resources(w)
    if w.has_remote_nodes:
        for resource in w.resources:
            if resource.remote_connection:
                assign(w, resource, resource.partial_target, final=True)
    for resource in w.resources:
        assign(w, resource, None, final=True)


def assign(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign one resource; see `dispatch.assign`, whose table this module fills."""
    return dispatch.assign(w, resource, prefer, final=final)


def sort_resources(w: World) -> None:
    """With a placement strategy, sort by priority, then by scores (PLC-29)."""
    if w.options.placement_strategy == "default":
        return
    nodes = ranked(w, {node: node.score for node in w.nodes})
    keys = {resource: _key(w, resource, nodes) for resource in w.resources}
    w.resources.sort(key=lambda resource: keys[resource])


def _key(w: World, resource: Resource, nodes: list[Node]) -> tuple[int, ...]:
    scores = scratch_scores(w, resource)
    current = current_of(resource)
    stay = -INFINITY if current is None else scores.get(current, -INFINITY)
    elsewhere = (-scores.get(node, -INFINITY) for node in nodes)
    return (-resource.priority, -stay, *elsewhere)
