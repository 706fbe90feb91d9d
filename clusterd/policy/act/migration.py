"""Add live migration actions to a resource's stop and start.

Scheduler rules: ACT-60..63.
"""

from clusterd.policy.act.actions import ensure_action, op_key, start, stop
from clusterd.policy.order.orderings import order_resources
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import ELSE_REAL, MIG_CHAIN, ORDERED
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_RULE = "ACT-62"


def can_migrate(
    resource: Resource, current: Node | None, assigned: Node | None
) -> bool:
    """Return whether the resource itself allows live migration now (ACT-60)."""
    return (
        resource.migratable
        and resource.managed
        and not resource.failed
        and not resource.start_pending
        and current is not None
        and not current.unclean
        and assigned is not None
        and not assigned.unclean
    )


def create_migration(
    w: World, resource: Resource, current: Node, assigned: Node
) -> None:
    """Put migrate_to and migrate_from around the stop and the start (ACT-61)."""
    starting = start(w, resource, assigned, optional=True)
    starting.migratable = starting.pseudo = True
    stop(w, resource, current, optional=True).migratable = True
    arriving = _migrate(w, resource, "migrate_from", assigned)
    endpoints = {"migrate_source": current.name, "migrate_target": assigned.name}
    arriving.meta |= endpoints  # ACT-63
    chain = ORDERED | MIG_CHAIN
    if resource.partial_target is not None:
        arriving.needs = starting.needs
        order_resources(
            w, resource, "monitor", resource, "migrate_from", ORDERED, _RULE
        )
    else:
        leaving = _migrate(w, resource, "migrate_to", current)
        leaving.needs = starting.needs
        leaving.meta |= endpoints
        if not resource.remote_connection:
            leaving.meta["record-pending"] = "true"
        order_resources(w, resource, "monitor", resource, "migrate_to", ORDERED, _RULE)
        order_resources(
            w, resource, "migrate_to", resource, "migrate_from", chain, _RULE
        )
    order_resources(w, resource, "migrate_from", resource, "stop", chain, _RULE)
    flags = chain | ELSE_REAL  # The start becomes real if migrate_from is unrunnable.
    order_resources(w, resource, "migrate_from", resource, "start", flags, _RULE)


def _migrate(w: World, resource: Resource, task: str, node: Node) -> Action:
    """Create migrate_to or migrate_from; orderings later make it required."""
    key = op_key(resource.id, task)
    action = ensure_action(w, resource, key, task, node, optional=True)
    action.migratable = True
    return action
