"""Choose which instances of a promotable clone to promote.

Scheduler rules: PLC-115..127.
"""

from functools import cmp_to_key

from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.assign.colocation_lists import has_influence, this_with, with_this
from clusterd.policy.assign.colocation_primary import apply_colocation
from clusterd.policy.assign.colocation_scores import MergeMode, merge_into
from clusterd.policy.assign.instance_order import InstanceComparator
from clusterd.policy.assign.nodes import assigned_nodes, single_assigned
from clusterd.policy.assign.promotion_score import promotion_score
from clusterd.policy.output.scores import print_promotion
from clusterd.policy.world.enums import QuorumPolicy, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import PROMOTED_ROLE, add_score_everywhere
from clusterd.policy.world.world import World

FAILED_PROMOTIONS = "#failed-promotions-"
"""With a clone's name, a node attribute that only the live cluster sets. Instances with
a lower value are promoted first, whatever their scores."""


def choose_promoted(w: World, clone: Resource) -> None:
    """Give every instance of an assigned promotable clone its next role."""
    clone.table.counts.clear()
    for instance in clone.children:
        _set_promotion_priority(w, clone, instance)
    promoted = 0
    for instance in _in_promotion_order(w, clone):
        node = single_assigned(instance)
        print_promotion(w, instance, node)
        if node is not None and _may_promote(w, clone, instance, promoted):
            clone.table.counts[node] = clone.table.count(node) + 1
            promoted += 1
            for each in instance.subtree():
                if each.next_role is Role.UNKNOWN:
                    each.next_role = Role.PROMOTED
        else:
            for each in instance.subtree():
                placed = assigned_nodes(each)
                each.next_role = Role.UNPROMOTED if placed else Role.STOPPED


def reset_priorities(clone: Resource) -> None:
    """Restore the instances' priorities after promotion has used them (PLC-129)."""
    for instance in clone.children:
        instance.priority = clone.priority


def _set_promotion_priority(w: World, clone: Resource, instance: Resource) -> None:
    """Compute the priority from promotion scores and constraints (PLC-116, PLC-119)."""
    if instance.highest_role is Role.STARTED:
        for each in instance.subtree():
            if each.role is Role.STARTED:
                each.role = Role.UNPROMOTED
    node = single_assigned(instance)
    if node is None:
        return
    next_role = instance.highest_next_role
    match next_role:
        case Role.UNKNOWN | Role.STARTED:
            score = promotion_score(w, instance, node)
            instance.priority = -1 if score.default else score.value
        case Role.UNPROMOTED | Role.STOPPED:
            instance.priority = -INFINITY
        case Role.PROMOTED:
            pass
    _add_locations(w, instance, instance, node)
    _add_locations(w, clone, instance, node)
    for c in this_with(instance):
        apply_colocation(w, instance, c.primary, c)
    promoted = next_role is Role.PROMOTED
    instance.promotion_priority = INFINITY if promoted else instance.priority


def _add_locations(w: World, named: Resource, instance: Resource, node: Node) -> None:
    """Add the scores of the Promoted-role location constraints on `node`."""
    for location in reversed(named.locations):
        if location.role is not Role.PROMOTED:
            continue
        for place, score in location.scores:
            if place is node:
                instance.priority = add_scores(instance.priority, score)
                if w.trail:
                    part = (node, PROMOTED_ROLE, score, location.id)
                    instance.score_parts.append(part)


def _in_promotion_order(w: World, clone: Resource) -> list[Resource]:
    """Return the instances, the best promotion candidates first (PLC-120, PLC-121)."""
    if not clone.promotion_constrained:
        clone.promotion_constrained = True
        _add_promotion_preferences(w, clone)
    for instance in clone.children:
        instance.promotion_priority = _final_priority(clone, instance)
    comparison = InstanceComparator(w)

    def compare(a: Resource, b: Resource) -> int:
        return (
            failed_promotions(a) - failed_promotions(b)
            or b.promotion_priority - a.promotion_priority
            or b.highest_role - a.highest_role
            or comparison.compare(a, b)
        )

    clone.children = sorted(clone.children, key=cmp_to_key(compare))
    return clone.children


def failed_promotions(instance: Resource) -> int:
    """Return the failed promotions that count against an instance on its node."""
    node, name = single_assigned(instance), FAILED_PROMOTIONS + instance.top.id
    text = "" if node is None else node.attributes.get(name, "")
    return int(text) if text.isdecimal() else 0


def _add_promotion_preferences(w: World, clone: Resource) -> None:
    """Add promotion priorities and dependents' preferences to the clone's scores."""
    scores = clone.table.scores
    for instance in clone.children:
        node = single_assigned(instance)
        if node in scores and instance.promotion_priority >= 0:
            assert node is not None
            scores[node] = add_scores(scores[node], instance.promotion_priority)
    for c in with_this(clone):
        if c.primary_role is Role.PROMOTED and has_influence(c):
            merge_into(w, clone, c, MergeMode.ACTIVE | MergeMode.NONNEG)
    for constraint in clone.tickets:
        missing = not constraint.ticket.granted or constraint.ticket.standby
        if constraint.role is Role.PROMOTED and missing:
            why = Label(f"ticket {constraint.ticket.id} is not granted", "PLC-151")
            add_score_everywhere(w, clone, -INFINITY, why, constraint.id)


def _final_priority(clone: Resource, instance: Resource) -> int:
    """Return the priority that orders the candidates (PLC-121)."""
    if not instance.managed and instance.next_role is Role.PROMOTED:
        return INFINITY
    node = single_assigned(instance)
    if node is None:
        return -INFINITY
    if instance.promotion_priority < 0:
        return instance.promotion_priority
    return clone.table.scores.get(node, -INFINITY)


def _may_promote(w: World, clone: Resource, instance: Resource, promoted: int) -> bool:
    """Check the priority, `promoted-max` and the quorum policy (PLC-125)."""
    if instance.promotion_priority < 0:
        return False
    if promoted >= clone.promoted_max and clone.managed:
        return False
    if not _can_be_promoted(clone, instance):
        return False
    freeze = w.options.no_quorum_policy is QuorumPolicy.FREEZE
    return instance.role is Role.PROMOTED or w.quorate or not freeze


def _can_be_promoted(clone: Resource, instance: Resource) -> bool:
    """Check the instance's node and `promoted-node-max` (PLC-127)."""
    if not all(_can_be_promoted(clone, child) for child in instance.children):
        return False
    node = single_assigned(instance)
    if node is None:
        return False
    if not instance.managed:
        return instance.role is Role.PROMOTED and node in clone.table.scores
    if instance.priority < 0 or not avail_guest(node):
        return False
    below_limit = clone.table.count(node) < clone.promoted_node_max
    return node in clone.table.scores and below_limit


def avail_guest(node: Node) -> bool:
    """Return whether the node is available and any launcher is assigned (PLC-12)."""
    if not node.avail:
        return False
    if node.connection is None or node.connection.launcher is None:
        return True
    return len(assigned_nodes(node.connection.launcher)) == 1
