"""Derive node states, resource roles and failures from the parsed CIB status section.

Scheduler rules: HIS-1..6.
"""

from clusterd.model.cib import NodeState
from clusterd.policy.act.actions import required_stop
from clusterd.policy.act.fence import fence
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.history.node_attributes import (
    apply_maintenance,
    apply_standby,
    apply_transient_attributes,
)
from clusterd.policy.history.node_history import unpack_node_history
from clusterd.policy.history.node_state import decide_online
from clusterd.policy.history.remote_nodes import (
    apply_remote_attributes,
    decide_remote_online,
)
from clusterd.policy.unpack.values import is_true, parse_int
from clusterd.policy.world.enums import QuorumPolicy, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World


def unpack_status(w: World) -> None:
    """Read the status section into node states, roles and failures.

    The histories of remote, guest and offline nodes are read late, so that running
    instances of anonymous clones get the low numbers (HIS-5).
    """
    for state in w.cib.node_states:
        _unpack_node_state(w, state)
    while _unpack_histories(w, all_nodes=False):
        pass
    _unpack_histories(w, all_nodes=w.options.fencing_enabled)
    _stop_containers(w)
    _finalize_remote_nodes(w)


def _unpack_node_state(w: World, state: NodeState) -> None:
    """Match a node state to its node and read the node's own status (HIS-1)."""
    node = _node_of(w, state)
    if node is None or not _index_state(w, node, state):
        return
    if node.is_remote:
        node.remote_fenced = (parse_int(state.get("node_fenced")) or 0) != 0
        node.remote_maintenance = _is_set(state.get("node_in_maintenance"))
    else:
        _unpack_cluster_node(w, node, state)


def _index_state(w: World, node: Node, state: NodeState) -> bool:
    """Index the node's state and histories; return False for a duplicate state."""
    if node in w.states:
        return w.states[node] is state
    w.states[node] = state
    histories = w.histories.setdefault(node, {})
    for entry in state.resources:
        histories.setdefault(entry.id, entry)
    return True


def _is_set(text: str | None) -> bool:
    """Read a flag that is written as boolean or number."""
    return is_true(text) or (parse_int(text) or 0) != 0


def _node_of(w: World, state: NodeState) -> Node | None:
    """Find the node by id, else by name, both case-insensitively."""
    node_id = state.get("id")
    if not node_id:
        return None
    found = w.nodes_by_id.get(node_id.lower())
    return found or w.node(state.get("uname") or "")


def _unpack_cluster_node(w: World, node: Node, state: NodeState) -> None:
    """Read a cluster node's attributes and membership."""
    node.unclean = False
    node.seen = True
    apply_transient_attributes(w, node, state)
    apply_standby(node)
    apply_maintenance(node)
    decide_online(w, node, state)
    self_fencing = w.options.no_quorum_policy is QuorumPolicy.FENCE
    if node.online and self_fencing and not w.quorate:
        fence(w, node, "cluster does not have quorum")


def _unpack_histories(w: World, *, all_nodes: bool) -> bool:
    """Read every history that is ready; return whether there was any (HIS-2).

    Nodes are looked up on each pass, because a removed connection can add one.
    """
    progressed = False
    for state in w.cib.node_states:
        node = _node_of(w, state) if state.get("uname") else None
        if node is None or node.unpacked or not _index_state(w, node, state):
            continue
        if not all_nodes and not _is_readable(w, node):
            continue
        if node.is_remote:
            decide_remote_online(node)
            apply_remote_attributes(w, node, state)
        unpack_node_history(w, node, state)
        node.unpacked = True
        progressed = True
    return progressed


def _is_readable(w: World, node: Node) -> bool:
    """Return whether enough is known to read the node's history (HIS-2)."""
    connection = node.connection
    if not node.is_remote:
        options = w.options
        return options.fencing_enabled or options.shutdown_lock or node.online
    if connection is None:
        return False
    connected = connection.role == Role.STARTED
    if connection.launcher is not None:
        return connected and connection.launcher.role == Role.STARTED
    return connected or w.options.shutdown_lock


def _stop_containers(w: World) -> None:
    """Stop the bundle containers with a failure inside (HIS-6)."""
    for container in w.stop_containers:
        required_stop(w, container, current_of(container))
    w.stop_containers.clear()


def _finalize_remote_nodes(w: World) -> None:
    """Handle remote nodes that shut down or have no history (HIS-6)."""
    for node in w.nodes:
        if not node.is_remote:
            continue
        if node.shutdown and node.connection is not None:
            node.connection.next_role = Role.STOPPED
        if not node.unpacked:
            decide_remote_online(node)
