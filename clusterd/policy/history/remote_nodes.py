"""Decide from its connection resource whether a remote or guest node is online.

Also applies the node's transient attributes, standby and maintenance mode.

Scheduler rules: HIS-110, HIS-113.
"""

from clusterd.model.cib import NodeState
from clusterd.policy.history.node_attributes import (
    apply_maintenance,
    apply_standby,
    apply_transient_attributes,
    shutdown_requested,
)
from clusterd.policy.unpack.values import is_true
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def decide_remote_online(node: Node) -> None:
    """Decide whether a remote, guest or bundle node is online (HIS-110)."""
    connection = node.connection
    if connection is None:
        node.online = False
        return
    if connection.role == Role.STARTED:
        node.online = True
        node.shutdown = node.shutdown or connection.next_role == Role.STOPPED
    _apply_failures(node, connection)


def _apply_failures(node: Node, connection: Resource) -> None:
    """Take a node offline whose connection or launcher does not work."""
    launcher = connection.launcher
    if launcher is not None and launcher.failed:
        node.online = False
        node.needs_reset = True
    elif connection.failed:
        node.online = False
    elif _is_stopped(connection) or (launcher is not None and _is_stopped(launcher)):
        node.online = False
        node.needs_reset = False
    elif launcher is not None and _host_is_lost(connection):
        node.online = False
        node.needs_reset = True


def _is_stopped(resource: Resource) -> bool:
    return resource.role == Role.STOPPED


def _host_is_lost(connection: Resource) -> bool:
    """Return whether the only host of the connection is offline and unclean."""
    if len(connection.active) != 1:
        return False
    host = connection.active[0]
    return not host.online and host.unclean


def apply_remote_attributes(w: World, node: Node, state: NodeState) -> None:
    """Apply a remote or guest node's transient attributes (HIS-113)."""
    if not node.needs_reset:
        node.unclean = False
        node.seen = True
    apply_transient_attributes(w, node, state)
    if shutdown_requested(node):
        node.shutdown = True
    apply_standby(node)
    apply_maintenance(node)
    if node.connection is not None and not node.connection.managed:
        node.maintenance = True
    discovery = node.attributes.get("resource-discovery-enabled")
    heeded = node.is_guest or w.options.fencing_enabled
    if discovery is not None and heeded and not is_true(discovery):
        node.probes_allowed = False
