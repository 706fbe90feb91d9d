"""Turn ordering constraints into edges between the actions of the transition graph.

Their effects, such as making an action required or unrunnable, are then propagated
along the edges.

Scheduler rules: ORD-20..28.
"""

from clusterd.policy.act.actions import ensure_action
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.graph_inputs import disable_invalid
from clusterd.policy.order.keys import split_key
from clusterd.policy.order.orderings import side_actions
from clusterd.policy.order.probes import order_probes
from clusterd.policy.order.propagate import block, update
from clusterd.policy.world.action import Action, Ordering
from clusterd.policy.world.enums import Role
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN
from clusterd.policy.world.world import World


def apply_orderings(w: World) -> None:
    """Create the edges of all orderings and propagate their effects (ORD-28)."""
    for ordering in w.orderings:
        if ordering.flags:
            _resolve(w, ordering)
    for action in reversed(list(w.actions)):
        block(w, action)
    order_probes(w)
    for action in reversed(list(w.actions)):
        update(w, action)
    disable_invalid(w)


def _resolve(w: World, ordering: Ordering) -> None:
    """Make an edge per pair of actions (ORD-20, ORD-21)."""
    firsts = _firsts(w, ordering)
    if not firsts:
        return
    thens = side_actions(ordering.rsc2, ordering.action2, ordering.key2)
    for first in firsts:
        for then in thens:
            flags = ordering.flags
            if first.migration_abort and first.resource is ordering.rsc2:
                flags &= ~FIRST_FORCES_THEN
            add_edge(w, first, then, flags, ordering.origin)


def _firsts(w: World, ordering: Ordering) -> list[Action]:
    """Return the `first` actions, creating a missing one as unrunnable.

    This is how the dependents of a resource that will not start are stopped (ORD-22).
    """
    resource = ordering.rsc1
    found = side_actions(resource, ordering.action1, ordering.key1)
    if found or resource is None or resource is ordering.rsc2:
        return found
    task, interval = split_key(ordering.key1, resource)
    role = resource.highest_role
    if task == "stop" and role is Role.STOPPED:
        return []
    if task == "demote" and role is Role.UNPROMOTED:
        return []
    key = f"{resource.id}_{task}_{interval}"
    return [ensure_action(w, resource, key, task, None, optional=True)]
