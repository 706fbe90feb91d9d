"""Schedule probes wherever a resource's state is unknown.

Scheduler rules: ACT-40..45.
"""

from clusterd.policy.act.actions import ensure_action, op_key, start_key, stop_key
from clusterd.policy.act.fence import fence, order_unfence
from clusterd.policy.act.lookup import find_first
from clusterd.policy.act.remote import RemoteState, remote_state
from clusterd.policy.assign.nodes import assigned_nodes
from clusterd.policy.order.orderings import order
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind, ProbeMode, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    NESTED_PROBE,
    ORDERED,
    SAME_NODE_ONLY,
)
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.world import World

ALWAYS_PROBE = "#always-probe"
"""A meta-attribute that only a live cluster sets, on its exclusive resources."""
PROBED_ONLY = "#probed-only"
"""A node attribute that only a live cluster sets: the primitives to probe there."""


def create_probes(w: World) -> None:
    """Schedule the probes on every clean online node (ACT-40)."""
    for node in w.nodes:
        if not node.online:
            if node.is_plain_remote and remote_state(node) is RemoteState.FAILED:
                fence(w, node, "the connection is unrecoverable")
        elif not node.unclean and node.probes_allowed:
            for resource in w.resources:
                _probe(w, resource, node)


def create_required_probes(w: World) -> None:
    """Probe the `ALWAYS_PROBE` primitives wherever the settings left them out."""
    nodes = [e for e in w.nodes if e.online and not e.unclean and e.probes_allowed]
    for top in w.resources:
        if not any(ALWAYS_PROBE in leaf.meta for leaf in top.leaves()):
            continue
        for node in nodes:
            is_anonymous = top.is_clone and not top.unique
            for leaf in (_representative(top, node) if is_anonymous else top).leaves():
                is_unknown = ALWAYS_PROBE in leaf.meta and node not in leaf.probed
                key = op_key(leaf.id, "monitor")
                if (
                    is_unknown
                    and _is_wanted(leaf, node)
                    and not find_first(leaf, key, node)
                ):
                    _create_probe(w, leaf, node)


def _probe(w: World, resource: Resource, node: Node) -> None:
    """Probe a resource and its descendants on one node."""
    match resource.kind:
        case Kind.PRIMITIVE:
            if node not in resource.probed:
                _probe_primitive(w, resource, node)
        case Kind.GROUP:
            for member in resource.children:
                _probe(w, member, node)
        case Kind.CLONE:
            _probe_clone(w, resource, node)
        case Kind.BUNDLE:
            _probe_bundle(w, resource, node)


def _probe_clone(w: World, clone: Resource, node: Node) -> None:
    """Probe all instances of a unique clone, or one of an anonymous one (ACT-44)."""
    clone.children.sort(key=lambda instance: instance.number)
    if clone.exclusive_probes and clone.table.mode(node) is not ProbeMode.EXCLUSIVE:
        clone.table.scores.pop(node, None)
        return
    if clone.unique:
        for instance in clone.children:
            _probe(w, instance, node)
    elif clone.children:
        _probe(w, _representative(clone, node), node)


def _representative(clone: Resource, node: Node) -> Resource:
    """Choose the one instance of an anonymous clone to probe (ACT-44)."""
    instances = clone.children
    for instance in instances:
        if any(node in leaf.probed for leaf in instance.leaves()):
            return instance
    for instance in instances:
        if assigned_nodes(instance) == [node]:
            return instance
    return instances[0]


def _probe_bundle(w: World, bundle: Resource, node: Node) -> None:
    """Probe the parts of every replica (ACT-45)."""
    for replica in bundle.replicas:
        if replica.ip is not None:
            _probe(w, replica.ip, node)
        if replica.child is not None and node is replica.node:
            _probe(w, replica.child, node)
        if _probe_leaf(w, replica.container, node) and bundle.clone_node_max == 1:
            _order_peer_starts(w, bundle, replica)
        if replica.connection is not None:
            _probe_connection(w, replica.connection, replica.container, node)


def _order_peer_starts(w: World, bundle: Resource, replica: Replica) -> None:
    """Order this container's probe before other replicas' starts there (ACT-45)."""
    container = replica.container
    key = op_key(container.id, "monitor")
    for other in bundle.replicas:
        if other is not replica:
            peer = other.container
            flags = ORDERED | SAME_NODE_ONLY
            order(w, container, None, key, peer, None, start_key(peer), flags, "ACT-45")


def _probe_connection(
    w: World, connection: Resource, container: Resource, node: Node
) -> None:
    """Probe a bundle's connection after its container has started (ACT-45)."""
    if not _probe_leaf(w, connection, node):
        return
    probe = find_first(connection, op_key(connection.id, "monitor"), node)
    if probe is not None:
        key = start_key(container)
        order(w, container, None, key, None, probe, "", NESTED_PROBE, "ACT-45")


def _probe_leaf(w: World, resource: Resource, node: Node) -> bool:
    """Probe a primitive if its state is unknown; return whether it is probed."""
    return node not in resource.probed and _probe_primitive(w, resource, node)


def _probe_primitive(w: World, resource: Resource, node: Node) -> bool:
    """Create the probe if the node allows it; return whether it does (ACT-42)."""
    top = resource.top_below_bundle
    if not _may_probe(resource, top, node) or _skips_guest(w, top, node):
        return False
    _create_probe(w, resource, node)
    return True


def _create_probe(w: World, resource: Resource, node: Node) -> None:
    key = op_key(resource.id, "monitor")
    probe = ensure_action(w, resource, key, "monitor", node, optional=False)
    probe.optional = False
    order_unfence(w, resource, node, probe, ORDERED)
    if node not in resource.active:
        probe.meta["op_target_rc"] = "7"
    elif resource.role is Role.PROMOTED:
        probe.meta["op_target_rc"] = "8"
    _order_before_start(w, resource, resource.top_below_bundle, probe)


def _order_before_start(
    w: World, resource: Resource, top: Resource, probe: Action
) -> None:
    """Order the probe before the start or reload on any node (ACT-43)."""
    flags = ORDERED
    if not probe.runnable and not resource.active:
        flags |= FIRST_BLOCKS_THEN
    starter = top if top.is_clone else resource
    for task in ("start", "reload-agent"):
        key = op_key(starter.id, task)
        order(w, None, probe, "", starter, None, key, flags, "ACT-43")


def _may_probe(resource: Resource, top: Resource, node: Node) -> bool:
    """Return whether the resource may be probed on the node (ACT-41)."""
    if not _is_wanted(resource, node):
        return False
    if resource.launcher is not None and not resource.remote_connection:
        return False
    if node.is_remote and not _fits_remote(resource, node):
        return False
    table = resource.table
    known = node in table.scores
    mode = table.mode(node) if known else node.probe_mode
    exclusive = resource.exclusive_probes or top.exclusive_probes
    if exclusive and not (known and mode is ProbeMode.EXCLUSIVE):
        return False
    return mode is not ProbeMode.NEVER


def _is_wanted(resource: Resource, node: Node) -> bool:
    """Return whether it is configured, and `PROBED_ONLY` does not exclude it."""
    only = node.attributes.get(PROBED_ONLY)
    return not resource.removed and (only is None or resource.base_id in only.split())


def _fits_remote(resource: Resource, node: Node) -> bool:
    """Return whether a remote or guest node could run such a resource (ACT-41)."""
    if resource.fence_device or resource.remote_connection:
        return False
    if not node.is_guest:
        return True
    return not any(each.remote_connection for each in resource.launched)


def _skips_guest(w: World, top: Resource, node: Node) -> bool:
    """Return whether the node is a guest that is stopped or stopping (ACT-41).

    There is no probe then; the start of `top` is ordered after the launcher's action.
    """
    connection = node.connection
    if connection is None or connection.launcher is None:
        return False
    launcher = connection.launcher
    if launcher.role is Role.STOPPED:
        host = launcher.assigned_node
        if host is not None and host not in launcher.probed:
            key = op_key(launcher.id, "monitor")
            order(w, launcher, None, key, top, None, start_key(top), ORDERED, "ACT-41")
        return True
    if _will_stop(launcher, node):
        key = stop_key(launcher)
        order(w, launcher, None, key, top, None, start_key(top), ORDERED, "ACT-41")
        return True
    return False


def _will_stop(launcher: Resource, node: Node) -> bool:
    """Return whether a running guest will be stopped or moved (ACT-41)."""
    host = launcher.assigned_node
    return (
        node.needs_reset
        or node.unclean
        or launcher.failed
        or launcher.next_role is Role.STOPPED
        or (
            launcher.role > Role.STOPPED
            and host is not None
            and host not in launcher.active
        )
    )
