"""Evaluate a resource's parameters (instance attributes) for a node.

Scheduler rules: INP-85.
"""

from clusterd.policy.unpack.attribute_sets import merge
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def parameters(w: World, resource: Resource, node: Node | None) -> dict[str, str]:
    """Return the resource's own parameters, merged with its ancestors'.

    Rules see the attributes of `node`, or none if it is None. The result is cached and
    shared: copy it before modifying it.
    """
    if node is not None and not _depends_on_node(resource):
        node = None
    key = (resource, node)
    table = w.parameters_cache.get(key)
    if table is None:
        table = _evaluate(w, resource, node)
        w.parameters_cache[key] = table
    return table


def _evaluate(w: World, resource: Resource, node: Node | None) -> dict[str, str]:
    table: dict[str, str] = {}
    each: Resource | None = resource
    while each is not None:
        merge(w, table, each.param_blocks, node=node, resource=resource)
        each = each.parent
    return table


def _depends_on_node(resource: Resource) -> bool:
    """Return whether any block has a rule."""
    each: Resource | None = resource
    while each is not None:
        if any(block.rules for block in each.param_blocks):
            return True
        each = each.parent
    return False
