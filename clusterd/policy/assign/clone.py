"""Assign a clone's instances and choose the promoted ones.

Scheduler rules: PLC-82.
"""

from clusterd.policy.assign.colocation_lists import this_with, with_this
from clusterd.policy.assign.colocation_scores import merge_dependent
from clusterd.policy.assign.dispatch import assign
from clusterd.policy.assign.distribution import Limits, distribute
from clusterd.policy.assign.instance_order import sort_instances
from clusterd.policy.assign.promotion import choose_promoted
from clusterd.policy.assign.promotion_score import add_promotion_scores
from clusterd.policy.output.scores import print_scores
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def assign_clone(
    w: World, clone: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Distribute the instances, then choose the promoted ones. Returns None."""
    if clone.assigned or clone.assigning:
        return None
    clone.assigning = True
    if clone.promotable:
        add_promotion_scores(w, clone)
    for c in this_with(clone):
        assign(w, c.primary, prefer, final=final)
    for c in with_this(clone):
        merge_dependent(w, c, clone)
    print_scores(w, "pcmk__clone_assign", clone)
    clone.children = sort_instances(w, clone.children)
    limits = Limits(total=clone.clone_max, per_node=clone.clone_node_max)
    distribute(w, clone, clone.children, limits)
    if clone.promotable:
        choose_promoted(w, clone)
    clone.assigning = False
    clone.assigned = True
    return None
