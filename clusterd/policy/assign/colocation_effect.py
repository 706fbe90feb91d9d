"""Adjust a resource's node or promotion scores for its colocation with a primitive.

Scheduler rules: PLC-46..50.
"""

from enum import Enum

from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.assign.node_attributes import colocation_value
from clusterd.policy.assign.nodes import any_avail
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World

_ROLES = frozenset({Role.UNPROMOTED, Role.PROMOTED})


class ColocationEffect(Enum):
    """What a colocation affects (PLC-47)."""

    NOTHING = "nothing"
    LOCATION = "location"
    ROLE = "role"


def effect_of(
    dependent: Resource, primary: Resource, c: Colocation, *, preview: bool = False
) -> ColocationEffect:
    """Return what `c` affects; `preview` ignores what is assigned so far (PLC-47)."""
    if not preview and not primary.assigned:
        return ColocationEffect.NOTHING
    actor = role_holder(dependent)
    if c.dependent_role in _ROLES and _choosing_role(actor):
        return ColocationEffect.ROLE
    if not preview and dependent.assigned:
        return ColocationEffect.NOTHING
    is_meant = _has_roles(c, actor, role_holder(primary))
    return ColocationEffect.LOCATION if is_meant else ColocationEffect.NOTHING


def role_holder(resource: Resource) -> Resource:
    """Return the resource whose role counts: for a container, the bundled one."""
    replica = resource.replica
    if replica is None or replica.container is not resource or replica.child is None:
        return resource
    return replica.child


def apply_primitive(
    w: World, dependent: Resource, primary: Resource, c: Colocation
) -> int:
    """Apply `c`, whose primary is a primitive (PLC-46).

    Return the change in the dependent's priority.
    """
    match effect_of(dependent, primary, c):
        case ColocationEffect.ROLE:
            return _affect_role(dependent, primary, c)
        case ColocationEffect.LOCATION:
            _affect_location(w, dependent, primary, c)
        case ColocationEffect.NOTHING:
            pass
    return 0


def ban_others(
    w: World, dependent: Resource, hosts: dict[Node, int], c: Colocation
) -> None:
    """Ban every node of the dependent's table that is not among `hosts`."""
    scores = dependent.table.scores
    for node in scores:
        if node not in hosts:
            scores[node] = -INFINITY
            note_colocation(w, dependent, node, -INFINITY, c)


def note_colocation(
    w: World, resource: Resource, node: Node, score: int, c: Colocation
) -> None:
    """Record a colocation as a score component for `explain`."""
    if w.trail:
        other = c.primary if resource is not c.primary else c.dependent
        why = Label(f"colocation with {other.id}", "PLC-48")
        resource.score_parts.append((node, why, score, c.id))


def add_priority(resource: Resource, delta: int) -> int:
    """Add `delta` to the resource's priority, and return `delta`."""
    resource.priority = add_scores(resource.priority, delta)
    return delta


def _choosing_role(actor: Resource) -> bool:
    parent = actor.parent
    return parent is not None and parent.promotable and actor.assigned


def _has_roles(c: Colocation, actor: Resource, primary: Resource) -> bool:
    """Return whether both next roles match the constraint's roles."""
    return not (_differs(c.dependent_role, actor) or _differs(c.primary_role, primary))


def _differs(role: Role, resource: Resource) -> bool:
    wanted = role not in {Role.UNKNOWN, Role.STARTED}
    return wanted and role is not resource.next_role


def _affect_location(
    w: World, dependent: Resource, primary: Resource, c: Colocation
) -> None:
    """Update the scores; an optional colocation must leave a node (PLC-48, PLC-49)."""
    work = dict(dependent.table.scores)
    host = primary.assigned_node
    if host is None:
        if c.score < 0:
            return
        for node, score in work.items():
            work[node] = add_scores(-c.score, score)
    else:
        _join(work, dependent, colocation_value(primary, host, c.attribute), c)
    if abs(c.score) < INFINITY and not any_avail(work):
        return
    _note_changes(w, dependent, work, c)
    dependent.table.scores = work


def _join(
    work: dict[Node, int], dependent: Resource, value: str | None, c: Colocation
) -> None:
    for node, score in work.items():
        if colocation_value(dependent, node, c.attribute) == value:
            if c.score < INFINITY:
                work[node] = add_scores(c.score, score)
        elif c.score >= INFINITY:
            work[node] = -INFINITY


def _note_changes(
    w: World, dependent: Resource, work: dict[Node, int], c: Colocation
) -> None:
    if not w.trail:
        return
    before = dependent.table.scores
    for node, score in work.items():
        if score != before[node]:
            added = score if score <= -INFINITY else score - before[node]
            note_colocation(w, dependent, node, added, c)


def _affect_role(dependent: Resource, primary: Resource, c: Colocation) -> int:
    """Update the dependent's promotion priority and return the change (PLC-50)."""
    mine, its = dependent.assigned_node, primary.assigned_node
    if mine is None:
        return 0
    if its is not None and _differs(c.primary_role, role_holder(primary)):
        return 0
    value = None if its is None else colocation_value(primary, its, c.attribute)
    if colocation_value(dependent, mine, c.attribute) != value:
        if c.score >= INFINITY and c.dependent_role is Role.PROMOTED:
            return add_priority(dependent, -c.score)
        return 0
    promotes = c.dependent_role is Role.PROMOTED
    return add_priority(dependent, c.score if promotes else -c.score)
