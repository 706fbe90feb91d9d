"""Create a transition's probe, resource, fencing and shutdown actions.

This is the entry point of the scheduler stage that follows the assignment of resources
to nodes.

Scheduler rules: ACT-10.
"""

from clusterd.policy.act.actions import clear_failcount, stop_key
from clusterd.policy.act.collective import create_resource
from clusterd.policy.act.fence_and_shutdown import fence_and_shut_down
from clusterd.policy.act.probes import create_probes, create_required_probes
from clusterd.policy.act.remote import order_remote_actions
from clusterd.policy.history.failcount import fail_count
from clusterd.policy.order.orderings import order
from clusterd.policy.world.order_flags import ORDERED
from clusterd.policy.world.world import World


def create_actions(w: World) -> None:
    """Create probes, resource actions, fencing and shutdowns, in that order."""
    if w.options.startup_probes:
        create_probes(w)
    create_required_probes(w)
    if w.options.stop_removed_resources:
        _clear_removed_failures(w)
    for resource in w.resources:
        create_resource(w, resource)
    order_remote_actions(w)
    fence_and_shut_down(w)


def _clear_removed_failures(w: World) -> None:
    """Clear the failures of resources that are no longer configured (ACT-10.3)."""
    for resource in w.resources:
        if not resource.removed:
            continue
        for node in w.nodes:
            if node.online and fail_count(w, resource, node):
                action = clear_failcount(w, resource, node, "it is removed")
                key = stop_key(resource)
                order(w, None, action, "", resource, None, key, ORDERED, "ACT-10")
