"""Order actions on remote and guest nodes around their connection.

Scheduler rules: ACT-70..74.
"""

from enum import Enum

from clusterd.policy.act.actions import start_key, stop_key
from clusterd.policy.act.fence import fence
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.order.orderings import order
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GUEST_OK,
    ORDERED,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class RemoteState(Enum):
    """The state of a remote connection; RESTING means about to be recovered."""

    UNKNOWN = "unknown"
    ALIVE = "alive"
    RESTING = "resting"
    STOPPED = "stopped"
    FAILED = "failed"


def order_remote_actions(w: World) -> None:
    """Add the orderings for all actions on remote and guest nodes (ACT-70)."""
    if not w.has_remote_nodes:
        return
    for action in w.actions[::-1]:
        resource = action.resource
        if resource is None:
            continue
        if resource.remote_connection and action.task == "clear_failcount":
            key = start_key(resource)
            order(w, None, action, "", resource, None, key, ORDERED, "ACT-70")
            continue
        node = action.node
        if node is None or node.connection is None or action.pseudo:
            continue
        if action.task == "start":
            _keep_until_connected(w, resource, action, node.connection)
        task = "stop" if action.task in {"migrate_to", "migrate_from"} else action.task
        if node.connection.launcher is not None:
            _order_on_guest(w, action, task, node, node.connection)
        else:
            _order_on_remote(w, action, task, node, node.connection)


def _keep_until_connected(
    w: World, resource: Resource, start: Action, connection: Resource
) -> None:
    """Stop a moving resource only after the target's connection starts (ACT-70)."""
    key = start_key(connection)
    for action in reversed(resource.actions):
        if action.task == "stop" and action.node is not start.node:
            order(w, connection, None, key, None, action, "", ORDERED, "ACT-70")


def _order_on_guest(
    w: World, action: Action, task: str, node: Node, connection: Resource
) -> None:
    """Order an action on a guest or bundle node (ACT-74)."""
    launcher = connection.launcher
    assert launcher is not None, "guests have a launcher"
    if launcher.failed:
        fence(w, node, "container failed")
    match task:
        case "start" | "promote":
            _after_start(w, launcher, action, FIRST_FORCES_THEN)
            _after_start(w, connection, action)
        case "stop" | "demote":
            if not launcher.failed:
                _before_stop(w, connection, action)
        case "cancel" if action.interval > 0:
            pass
        case _ if action.interval > 0:
            _after_start(w, connection, action, FIRST_FORCES_THEN)
        case _:
            _after_start(w, connection, action)


def _after_start(w: World, of: Resource, action: Action, extra: int = 0) -> None:
    """Order the action after the start of a connection or launcher (ACT-70)."""
    flags = GUEST_OK | FIRST_BLOCKS_THEN | extra
    order(w, of, None, start_key(of), None, action, "", flags, "ACT-70")


def _before_stop(w: World, of: Resource, action: Action, extra: int = 0) -> None:
    """Order the action before the stop of a connection (ACT-70)."""
    order(w, None, action, "", of, None, stop_key(of), GUEST_OK | extra, "ACT-70")


def _order_on_remote(
    w: World, action: Action, task: str, node: Node, connection: Resource
) -> None:
    """Order an action on a remote node (ACT-73)."""
    state = remote_state(node)
    match task:
        case "start" | "promote":
            failed = state is RemoteState.FAILED
            extra = FIRST_FORCES_THEN if failed else 0
            _after_start(w, connection, action, extra)
        case "stop":
            _order_remote_stop(w, action, node, connection, state)
        case "demote":
            if state in {RemoteState.RESTING, RemoteState.UNKNOWN}:
                _after_start(w, connection, action)
        case _ if action.interval > 0:
            _after_start(w, connection, action, FIRST_FORCES_THEN)
        case _:
            _order_remote_other(w, action, node, connection, state)


def remote_state(node: Node) -> RemoteState:
    """Return the state of a node with a connection resource (ACT-72)."""
    connection = node.connection
    assert connection is not None, "only remote nodes have a connection state"
    host = current_of(connection)
    if connection.next_role is Role.STOPPED or connection.assigned_node is None:
        return _state_when_stopping(node, connection, host)
    if host is None:
        return RemoteState.UNKNOWN
    if host.unclean or not host.online or _is_migrating(connection):
        return RemoteState.RESTING
    return RemoteState.ALIVE


def _state_when_stopping(
    node: Node, connection: Resource, host: Node | None
) -> RemoteState:
    """Return the state of a connection that will not be running."""
    if host is not None and host.unclean:
        return RemoteState.FAILED
    if not connection.failed:
        return RemoteState.STOPPED
    if (
        connection.reconnect_interval > 0
        and node.remote_fenced
        and connection.next_role is Role.STOPPED
        and node.attributes.get("shutdown", "0") == "0"
    ):
        return RemoteState.UNKNOWN
    return RemoteState.FAILED


def _is_migrating(connection: Resource) -> bool:
    """Return whether the connection is in the middle of a migration."""
    return (
        len(connection.active) > 1
        and connection.partial_source is not None
        and connection.partial_target is not None
    )


def _order_remote_stop(
    w: World, action: Action, node: Node, connection: Resource, state: RemoteState
) -> None:
    """Order a stop before the connection stops or after it recovers (ACT-73)."""
    if state is RemoteState.FAILED:
        fence(w, node, "resources are active but connection is unrecoverable")
    elif state is RemoteState.ALIVE or connection.next_role is Role.STOPPED:
        _before_stop(w, connection, action, THEN_FORCES_FIRST)
    else:
        _after_start(w, connection, action)


def _order_remote_other(
    w: World, action: Action, node: Node, connection: Resource, state: RemoteState
) -> None:
    """Order probes and the like on a remote node (ACT-73)."""
    if action.task == "monitor" and state is RemoteState.FAILED:
        fence(w, node, "resources are in unknown state and connection is unrecoverable")
    if current_of(connection) is not None and state is RemoteState.STOPPED:
        _before_stop(w, connection, action, FIRST_BLOCKS_THEN)
    else:
        _after_start(w, connection, action)
