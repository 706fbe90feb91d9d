"""Apply a colocation whose primary is a group, clone or bundle.

Scheduler rules: PLC-75..135.
"""

from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.assign.colocation_effect import (
    add_priority,
    apply_primitive,
    ban_others,
    note_colocation,
)
from clusterd.policy.assign.instance_matching import (
    compatible_instance,
    instances_of,
    matches,
)
from clusterd.policy.assign.node_assignment import set_assigned_node
from clusterd.policy.assign.node_attributes import colocation_value, host_of
from clusterd.policy.assign.nodes import (
    any_blocked,
    assigned_nodes,
    assigned_score,
    single_assigned,
)
from clusterd.policy.assign.ranking import ranked
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def apply_colocation(
    w: World, dependent: Resource, primary: Resource, c: Colocation
) -> int:
    """Apply `c` to the dependent's scores or promotion priority.

    Return the change in the priority.
    """
    if dependent.is_group:
        return _apply_to_group(w, dependent, primary, c)
    match primary.kind:
        case Kind.PRIMITIVE:
            return apply_primitive(w, dependent, primary, c)
        case Kind.GROUP:
            return _with_group(w, dependent, primary, c)
        case Kind.CLONE:
            return _with_clone(w, dependent, primary, c)
        case Kind.BUNDLE:
            return _with_bundle(w, dependent, primary, c)


def _apply_to_group(w: World, group: Resource, primary: Resource, c: Colocation) -> int:
    """PLC-75: the first member carries a colocated group."""
    if group.collocated:
        delta = apply_colocation(w, group.children[0], primary, c)
        return add_priority(group, delta)
    if c.score >= INFINITY:
        w.notices.append(
            f"{c.id}: ignored: mandatory, but {group.id} has collocated=false"
        )
        return 0
    return sum(apply_colocation(w, member, primary, c) for member in group.children)


def _with_group(w: World, dependent: Resource, group: Resource, c: Colocation) -> int:
    """Apply a colocation with a group (PLC-76)."""
    if not group.assigned:
        return 0
    mandatory = c.score >= INFINITY
    if group.collocated:
        member = group.children[-1 if mandatory else 0]
        return apply_primitive(w, dependent, member, c)
    if mandatory:
        w.notices.append(
            f"{c.id}: ignored: mandatory, but {group.id} has collocated=false"
        )
        return 0
    return _sum_over(w, dependent, group.children, c)


def _sum_over(
    w: World, dependent: Resource, primaries: list[Resource], c: Colocation
) -> int:
    total = 0
    for primary in primaries:
        total = add_scores(total, apply_colocation(w, dependent, primary, c))
    return total


def _with_clone(w: World, dependent: Resource, clone: Resource, c: Colocation) -> int:
    """Apply a colocation with a clone (PLC-101)."""
    if not clone.assigned:
        return 0
    if clone.promotable and c.primary_role is not Role.UNKNOWN:
        if not dependent.assigned:
            _with_role(w, dependent, clone, c)
            return 0
        if c.dependent_role is Role.PROMOTED:
            return _choose_role(w, dependent, clone, c)
    if _interleaved(w, c, clone):
        instance = compatible_instance(w, dependent, clone, Role.UNKNOWN, current=False)
        if instance is not None:
            return apply_colocation(w, dependent, instance, c)
        if c.score >= INFINITY:
            _assign_nowhere(w, dependent, c, "PLC-101")
        return 0
    if c.score >= INFINITY:
        ban_others(w, dependent, _hosts(clone.children), c)
        return 0
    return _sum_over(w, dependent, clone.children, c)


def _interleaved(w: World, c: Colocation, clone: Resource) -> bool:
    """Return whether the dependent is interleaved with the clone (PLC-101.2)."""
    dependent = c.dependent
    if not (dependent.is_clone or dependent.is_bundle) or not dependent.interleave:
        return False
    if dependent.clone_node_max == clone.clone_node_max:
        return True
    w.notices.append(
        f"{c.id}: {dependent.id} and {clone.id} cannot interleave: "
        "their per-node instance limits differ"
    )
    return False


def _assign_nowhere(w: World, dependent: Resource, c: Colocation, rule: str) -> None:
    """Leave the dependent without a node, because no primary instance matches."""
    set_assigned_node(w, dependent, None, forced=True, final=True)
    if w.trail:
        text = f"no instance of {c.primary.id} to colocate with"
        for leaf in dependent.leaves():
            leaf.notes.append((text, rule, c.id))


def _hosts(instances: list[Resource]) -> dict[Node, int]:
    """Return the nodes of the unblocked instances, with their scores there."""
    hosts: dict[Node, int] = {}
    for instance in instances:
        node = single_assigned(instance)
        if node is not None and not any_blocked(instance):
            hosts[node] = assigned_score(instance)
    return hosts


def _with_role(w: World, dependent: Resource, clone: Resource, c: Colocation) -> None:
    """Apply `c` with only the instances that will have the primary role (PLC-103)."""
    hosts: dict[Node, int] = {}
    scores = dependent.table.scores
    for instance in clone.children:
        nodes = assigned_nodes(instance)
        if not nodes or instance.next_role is not c.primary_role:
            continue
        hosts[nodes[0]] = assigned_score(instance)
        if c.score < INFINITY:
            _add_where_equal(w, dependent, nodes[0], instance, c)
    both = c.dependent_role is Role.PROMOTED and c.primary_role is Role.PROMOTED
    if c.score < INFINITY or both:
        return
    for node in scores:
        delta = hosts.get(node, -INFINITY)
        scores[node] = add_scores(scores[node], delta)
        note_colocation(w, dependent, node, delta, c)


def _add_where_equal(
    w: World, dependent: Resource, host: Node, instance: Resource, c: Colocation
) -> None:
    value = colocation_value(instance, host, c.attribute)
    scores = dependent.table.scores
    for node in scores:
        if colocation_value(dependent, node, c.attribute) == value:
            scores[node] = add_scores(scores[node], c.score)
            note_colocation(w, dependent, node, c.score, c)


def _choose_role(w: World, dependent: Resource, clone: Resource, c: Colocation) -> int:
    """Adjust the promotion priority by the matching primary instance (PLC-104)."""
    instance = compatible_instance(
        w, dependent, clone, c.primary_role, current=False, attribute=c.attribute
    )
    if instance is not None:
        return add_priority(dependent, c.score)
    return add_priority(dependent, -INFINITY) if c.score >= INFINITY else 0


def _with_bundle(w: World, dependent: Resource, bundle: Resource, c: Colocation) -> int:
    """Apply a colocation with a bundle (PLC-135)."""
    if not bundle.assigned:
        return 0
    if c.dependent.is_clone or c.dependent.is_bundle:
        container = _compatible_container(w, dependent, bundle)
        if container is not None:
            return apply_primitive(w, dependent, container, c)
        if c.score >= INFINITY:
            _assign_nowhere(w, dependent, c, "PLC-135")
        return 0
    containers = instances_of(bundle)
    if c.score < INFINITY:
        return _sum_over(w, dependent, containers, c)
    if c.primary_role is Role.PROMOTED:
        containers = [each for each in containers if _promoted_inside(each)]
    ban_others(w, dependent, _hosts(containers), c)
    return 0


def _promoted_inside(container: Resource) -> bool:
    replica = container.replica
    if replica is None or replica.child is None:
        return False
    return replica.child.next_role is Role.PROMOTED


def _compatible_container(
    w: World, dependent: Resource, bundle: Resource
) -> Resource | None:
    places = assigned_nodes(dependent)
    if len(places) != 1:
        places = ranked(w, dependent.table.scores)
    for place in places:
        node = host_of(place, current=False) if place.is_bundle_node else place
        for container in instances_of(bundle):
            if node is not None and matches(
                container, node, Role.UNKNOWN, current=False
            ):
                return container
    return None
