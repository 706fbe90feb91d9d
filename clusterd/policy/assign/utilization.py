"""Ban nodes that lack capacity for a resource and its colocated set.

Scheduler rules: PLC-143..145.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.colocation_effect import ColocationEffect, effect_of
from clusterd.policy.assign.colocation_lists import this_with, with_this
from clusterd.policy.assign.nodes import avail_scored
from clusterd.policy.assign.ranking import compare_capacity, hash_order
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_node_score
from clusterd.policy.world.world import World

Related = dict[Resource, None]
Need = dict[str, int]


def ban_full_nodes(w: World, resource: Resource) -> Node | None:
    """Ban the nodes without enough free capacity (PLC-145).

    If no node can hold the whole colocated set, ban only those too small for the
    resource itself, and return the node with the most free capacity as the preferred
    one.
    """
    if w.options.placement_strategy == "default":
        return None
    scores = resource.table.scores
    nodes = [node for node in hash_order(scores) if avail_scored(scores, node)]
    need = need_of(related(resource))
    capable = {node for node in nodes if _has_room(node, need)}
    if capable:
        _ban(w, resource, [node for node in nodes if node not in capable])
        return None
    alone = resource.utilization
    _ban(w, resource, [node for node in nodes if not _has_room(node, alone)])
    return _most_free_capacity(nodes)


def related(resource: Resource) -> Related:
    """Return the resource and all that are mandatorily colocated with it (PLC-143)."""
    found: Related = {}
    _collect(resource, resource, found)
    return found


def need_of(resources: Related) -> Need:
    """Return the total utilization of the unassigned resources (PLC-144)."""
    need: Need = {}
    for resource in resources:
        if not resource.assigned:
            _add_need(need, resource, resources)
    return need


def _ban(w: World, resource: Resource, nodes: list[Node]) -> None:
    why = Label("not enough free capacity", "PLC-145")
    for node in nodes:
        add_node_score(w, resource, node, -INFINITY, why)


def _has_room(node: Node, need: Need) -> bool:
    return all(node.free.get(name, 0) >= amount for name, amount in need.items())


def _most_free_capacity(nodes: list[Node]) -> Node | None:
    best: Node | None = None
    for node in nodes:
        if best is None or compare_capacity(node, best) > 0:
            best = node
    return best


def _collect(resource: Resource, start: Resource, found: Related) -> None:
    if resource in found:
        return
    found[resource] = None
    if resource.is_group and _as_a_whole(resource):
        for member in resource.children:
            _collect(member, start, found)
        return
    for c in this_with(resource):
        if c.primary is not start and _is_mandatory(c):
            _collect(c.primary, start, found)
    for c in with_this(resource):
        if resource.is_clone and not c.dependent.is_clone:
            continue
        if c.dependent is not start and _is_mandatory(c):
            _collect(c.dependent, start, found)


def _as_a_whole(group: Resource) -> bool:
    cloned = group.parent is not None and group.parent.is_clone
    return group.collocated or cloned


def _is_mandatory(c: Colocation) -> bool:
    if c.score < INFINITY:
        return False
    return (
        effect_of(c.dependent, c.primary, c, preview=True) is ColocationEffect.LOCATION
    )


def _add_need(need: Need, resource: Resource, related: Related) -> None:
    match resource.kind:
        case Kind.PRIMITIVE:
            for name, amount in resource.utilization.items():
                need[name] = need.get(name, 0) + amount
        case Kind.GROUP:
            _add_group(need, resource, related)
        case Kind.CLONE:
            _add_clone(need, resource, related)
        case Kind.BUNDLE:
            if resource.replicas:
                _add_need(need, resource.replicas[0].container, related)


def _add_group(need: Need, group: Resource, related: Related) -> None:
    members = group.children if _as_a_whole(group) else group.children[:1]
    for member in members:
        if not member.assigned and member not in related:
            _add_need(need, member, related)


def _add_clone(need: Need, clone: Resource, related: Related) -> None:
    """Count one instance, unless one is already in the related set (PLC-144)."""
    for instance in clone.children:
        if instance in related:
            return
        if any(member in related for member in instance.children):
            _add_need(need, instance, related)
            return
    if clone.children:
        _add_need(need, clone.children[0], related)
