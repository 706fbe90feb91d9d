"""Assign each member of a resource group to a node, in the group's order.

Scheduler rules: PLC-72.
"""

from clusterd.policy.assign.dispatch import assign
from clusterd.policy.assign.nodes import assigned_nodes
from clusterd.policy.output.scores import print_scores
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def assign_group(
    w: World, group: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign the members; the first one's scores include all the others' (PLC-73)."""
    if group.assigned:
        return _node_of(group)
    if group.assigning:
        return None
    group.assigning = True
    group.role = group.children[0].role
    print_scores(w, "pcmk__group_assign", group)
    for member in group.children:
        assign(w, member, prefer, final=final)
    group.next_role = group.children[0].next_role
    group.assigning = False
    group.assigned = True
    return _node_of(group)


def _node_of(group: Resource) -> Node | None:
    """Return the first node of a colocated group."""
    nodes = assigned_nodes(group)
    return nodes[0] if nodes and group.collocated else None
