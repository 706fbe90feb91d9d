"""Replacement functions that behave like Pacemaker 2.1.5; see `old_rules`."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from clusterd.model.cib import ResourceExpression, Rule
from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.assign import (
    colocation_effect,
    colocation_lists,
    distribution,
    primitive,
)
from clusterd.policy.assign.colocation_scores import factor_of, merge_dependent
from clusterd.policy.assign.node_assignment import unassign
from clusterd.policy.assign.nodes import avail_scored
from clusterd.policy.assign.primitive import apply_this_with
from clusterd.policy.history import active_nodes, remap
from clusterd.policy.history.record import Rc, Record
from clusterd.policy.order import clone as clone_orderings
from clusterd.policy.order import colocation_blocking, group
from clusterd.policy.order.orderings import order_resources
from clusterd.policy.unpack import locations
from clusterd.policy.unpack.rules import resource_passes
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    ORDERED,
    STOP_BETWEEN,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_try_current_node = distribution._try_current_node
_rule_scores = locations._rule_scores
_register_on_node = active_nodes._register_on_node
_is_fully_blocked = colocation_blocking._is_fully_blocked
_has_roles = colocation_effect._has_roles
_effective = remap._effective


def one_attempt(
    w: World,
    collective: Resource,
    instance: Resource,
    node: Node,
    slots: int,
    limits: distribution.Limits,
) -> bool:
    """Try once. A group that would go elsewhere was not taken back, nor counted."""
    if not instance.children:
        return _try_current_node(w, collective, instance, node, min(slots, 1), limits)
    table = instance.table.copy()
    stays = _attempt(w, collective, instance, node, limits)
    if not stays:
        instance.table = table
    return stays


def _attempt(
    w: World,
    collective: Resource,
    instance: Resource,
    node: Node,
    limits: distribution.Limits,
) -> bool:
    if not avail_scored(instance.table.scores, node):
        return False
    found = distribution._assign_instance(w, collective, instance, node, limits)
    if found is node:
        return True
    if found is None:
        instance.assigned = False
    elif found in collective.table.scores:
        collective.table.counts[found] -= 1
    return False


def lasting_attempt(
    w: World,
    collective: Resource,
    instance: Resource,
    node: Node,
    _slots: int,
    limits: distribution.Limits,
) -> bool:
    stays = _attempt(w, collective, instance, node, limits)
    if not stays and not instance.children:
        unassign(instance)
    return stays


def neighbours_in_order(
    w: World, clone: Resource, constrain: Callable[[World, Resource], None]
) -> None:
    clone_orderings._order_itself(w, clone)
    if clone.ordered:
        clone.children.sort(key=lambda instance: instance.number)
    previous: Resource | None = None
    for instance in clone.children:
        constrain(w, instance)
        clone_orderings._order_instance(w, clone, instance)
        if clone.ordered and previous is not None:
            clone_orderings._order_two(w, previous, instance)
        previous = instance
    if clone.promotable:
        clone_orderings.order_promotable_restart(w, clone)
        clone_orderings._order_promotions(w, clone)


def no_stop_before_inactive(
    w: World, place: group._Position, previous: Resource
) -> None:
    member, blocks = place.member, FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
    between = ORDERED | STOP_BETWEEN
    order_resources(w, previous, "start", member, "start", blocks)
    order_resources(w, member, "stop", previous, "stop", between)
    if place.promotable:
        order_resources(w, previous, "promote", member, "promote", blocks)
        order_resources(w, member, "demote", previous, "demote", ORDERED)


def on_top_of_the_node(
    w: World,
    rule: Rule,
    resource: Resource,
    submatches: tuple[str, ...],
    override: str | None,
) -> list[tuple[Node, int]]:
    found = _rule_scores(w, rule, resource, submatches, override)
    if (rule.boolean_op or "and").lower() != "or":
        return found
    return [(node, add_scores(score, node.score)) for node, score in found]


def plain_factor(factor: float, score: int) -> float:
    return factor_of(score) if factor > 0 else -factor_of(score)


def of_its_provider(expression: ResourceExpression, resource: Resource | None) -> bool:
    """No provider in the expression meant that the resource has none either."""
    if resource is None or (expression.provider or "") != (resource.provider or ""):
        return False
    return resource_passes(expression, resource)


def while_assigned(resource: Resource) -> list[Colocation]:
    """Return its own, and those its group handed to both ends when it was assigned."""
    group = resource.parent
    if group is None or not group.is_group or not (group.assigning or group.assigned):
        return resource.with_this
    ends = (group.children[0], group.children[-1])
    return [*resource.with_this, *(group.with_this * ends.count(resource))]


def repelled_in_any_role(c: Colocation, actor: Resource, primary: Resource) -> bool:
    return c.score < 0 or _has_roles(c, actor, primary)


def no(*_: object) -> bool:
    return False


def yes(*_: object) -> bool:
    return True


def no_members(*_: object) -> list[Resource]:
    return []


def only_unmanaged(resource: Resource, node: Node, *, failed: bool) -> None:
    before = resource.in_maintenance
    _register_on_node(resource, node, failed=failed)
    resource.in_maintenance = before


def blocked_if_primitive(top: Resource, task: str) -> bool:
    return not top.children and _is_fully_blocked(top, task)


def in_list_order(w: World, resource: Resource) -> None:
    for c in _visible_now("this_with")(resource):
        apply_this_with(w, c, resource)
    for c in _visible_now("with_this")(resource):
        merge_dependent(w, c, resource)


def _visible_now(name: str) -> Callable[[Resource], list[Colocation]]:
    """Return the current colocation lookup, which another old rule may have patched."""
    found: Callable[[Resource], list[Colocation]] = getattr(primitive, name)
    return found


def without_dependents(resource: Resource) -> list[Colocation]:
    clone = _full_clone(resource)
    if clone is None:
        return colocation_lists.with_this(resource)
    with _narrowed(clone, "with_this", lambda c: c.score < 0):
        return colocation_lists.with_this(resource)


def without_own_preferences(resource: Resource) -> list[Colocation]:
    clone = _full_clone(resource)
    if clone is None:
        return colocation_lists.this_with(resource)
    with _narrowed(clone, "this_with", lambda c: not 0 < c.score < INFINITY):
        return colocation_lists.this_with(resource)


def _full_clone(resource: Resource) -> Resource | None:
    """Return the clone around it if that has an instance for every available node."""
    parent = resource.parent
    if parent is None:
        return None
    if parent.kind is not Kind.CLONE:
        return _full_clone(parent)
    available = sum(1 for node in parent.table.scores if node.avail)
    return parent if parent.clone_max >= available else None


@contextmanager
def _narrowed(
    resource: Resource, name: str, kept: Callable[[Colocation], bool]
) -> Iterator[None]:
    before = getattr(resource, name)
    setattr(resource, name, [c for c in before if kept(c)])
    try:
        yield
    finally:
        setattr(resource, name, before)


def failed_unless_monitor(record: Record) -> int:
    if record.task == "monitor" or record.rc != Rc.DEGRADED_PROMOTED:
        return _effective(record) if record.task == "monitor" else record.rc or 0
    return Rc.FAILED_PROMOTED


def scores_alone(_: World, source: Resource, _c: Colocation) -> dict[Node, int]:
    return source.table.scores
