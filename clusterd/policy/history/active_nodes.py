"""Record where a resource is active, and apply `multiple-active`.

Scheduler rules: HIS-75..78.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.history.bans import reset_to_banned
from clusterd.policy.world.enums import MultipleActive, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_node_score
from clusterd.policy.world.world import World


def add_active(w: World, resource: Resource, node: Node, *, failed: bool) -> None:
    """Add `node` to the active nodes of `resource` and its ancestors.

    `failed` means that the resource has a failure to recover from (HIS-70).
    """
    if node in resource.active:
        return
    resource.active.append(node)
    if not resource.is_collective:
        _register_on_node(resource, node, failed=failed)
    if not resource.managed:
        _keep_unmanaged(w, resource, node)
        return
    if not resource.is_collective and _is_multiply_active(resource):
        _handle_multiply_active(w, resource)
    if resource.parent is not None:
        add_active(w, resource.parent, node, failed=failed)


def _register_on_node(resource: Resource, node: Node, *, failed: bool) -> None:
    """Update the node's priority and apply its maintenance mode (HIS-75)."""
    node.running.append(resource)
    if resource.priority != 0 and not failed:
        promoted = 1 if resource.role == Role.PROMOTED else 0
        _add_priority(node, resource.priority + promoted)
    if node.maintenance:
        resource.managed = False
        resource.in_maintenance = True


def _add_priority(node: Node, priority: int) -> None:
    """Add to the priority of a node and, for a guest, of its hosts (HIS-120)."""
    node.priority += priority
    if node.connection is None or node.connection.launcher is None:
        return
    for host in node.connection.launcher.active:
        host.priority += priority


def _keep_unmanaged(w: World, resource: Resource, node: Node) -> None:
    """Pin an unmanaged resource to the node it is active on (HIS-76)."""
    add_node_score(
        w,
        resource,
        node,
        INFINITY,
        Label("unmanaged and already active on this node", "HIS-76"),
    )
    ancestor = resource.parent
    while ancestor is not None:
        if node not in ancestor.active:
            ancestor.active.append(node)
        ancestor = ancestor.parent


def _is_multiply_active(resource: Resource) -> bool:
    """Count active nodes; unclean ones count only if it requires fencing (HIS-77)."""
    if resource.needs_fencing:
        return len(resource.active) > 1
    return sum(node.online and not node.unclean for node in resource.active) > 1


def _handle_multiply_active(w: World, resource: Resource) -> None:
    """HIS-77. The policies that restart are handled in ACT-20."""
    match resource.multiple_active:
        case MultipleActive.STOP_ONLY:
            reset_to_banned(
                w,
                resource,
                Label(
                    "active on several nodes, with multiple-active=stop_only", "HIS-77"
                ),
            )
        case MultipleActive.BLOCK:
            _block(resource)
            _block_siblings(resource)
        case MultipleActive.STOP_START | MultipleActive.STOP_UNEXPECTED:
            pass


def _block(resource: Resource) -> None:
    resource.managed = False
    resource.blocked = True
    resource.notes.append(("multiply active, blocked", "HIS-77", ""))


def _block_siblings(resource: Resource) -> None:
    """Block the whole group or bundle if it has the same policy."""
    parent = resource.parent
    if parent is None or not (parent.is_group or parent.is_bundle):
        return
    if parent.multiple_active is MultipleActive.BLOCK:
        for child in parent.children:
            child.managed = False
            child.blocked = True
