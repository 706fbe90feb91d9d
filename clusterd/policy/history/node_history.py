"""Replay one node's operation history, resource by resource.

Scheduler rules: HIS-10, HIS-33.
"""

from clusterd.model.cib import HistoryOp, HistoryResource, NodeState
from clusterd.policy.act.actions import lrm_delete
from clusterd.policy.history.matching import link_launched, match_resource
from clusterd.policy.history.operation_result import apply_operation
from clusterd.policy.history.record import oldest_first
from clusterd.policy.history.recurring import create_running_recurring
from clusterd.policy.history.replay import Replay
from clusterd.policy.history.resource_state import finalize_resource_state
from clusterd.policy.unpack.meta_attributes import target_role
from clusterd.policy.unpack.values import parse_int, seconds
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def unpack_node_history(w: World, node: Node, state: NodeState) -> None:
    """Read the history entries of a node in document order."""
    launched: list[HistoryResource] = []
    for entry in state.resources:
        if not entry.operations and not w.options.shutdown_lock:
            continue
        resource = match_resource(w, node, entry)
        if resource is None:
            continue
        apply_shutdown_lock(w, resource, node, entry)
        _unpack_resource(w, resource, node, entry)
        if resource.removed_launched:
            launched.append(entry)
    for entry in launched:
        link_launched(w, entry)


def apply_shutdown_lock(
    w: World, resource: Resource, node: Node, entry: HistoryResource
) -> None:
    """Restore a recorded shutdown lock, or delete it if it has expired (HIS-95)."""
    locked_at = parse_int(entry.get("shutdown-lock")) or 0
    if not w.options.shutdown_lock or locked_at == 0:
        return
    limit = seconds(w.options.shutdown_lock_limit)
    if limit > 0 and w.now > locked_at + limit:
        lrm_delete(w, resource, node)
    else:
        resource.lock_node = node
        resource.lock_time = locked_at


def _unpack_resource(
    w: World, resource: Resource, node: Node, entry: HistoryResource
) -> None:
    """Replay one resource's operations, oldest first (HIS-33)."""
    remembered = resource.role
    resource.role = Role.UNKNOWN
    replay = Replay(w, resource, node)
    if is_only_negative_probe(resource, entry):
        apply_negative_probe(resource)
    else:
        records = oldest_first(entry.operations)
        for record in records:
            apply_operation(replay, record)
        create_running_recurring(w, resource, node, records)
    finalize_resource_state(replay)
    _apply_target_role(w, resource)
    resource.role = max(resource.role, remembered)


def is_only_negative_probe(resource: Resource, entry: HistoryResource) -> bool:
    """Return whether the only operation is a probe that found it stopped (HIS-51).

    About nine tenths of a large cluster's entries are like this, so they get a fast
    path that compares the raw strings. It does not apply with a failure timeout, where
    an entry's age matters (HIS-44).
    """
    return (
        len(entry.operations) == 1
        and resource.failure_timeout <= 0
        and _found_nothing(entry.operations[0])
    )


def _found_nothing(operation: HistoryOp) -> bool:
    get = operation.attributes.get
    name = get("id")
    return (
        get("rc-code") == "7"
        and get("operation") == "monitor"
        and get("interval") == "0"
        and get("op-status") == "0"
        and bool(name)
        and not (name or "").endswith("_last_failure_0")
    )


def apply_negative_probe(resource: Resource) -> None:
    """Mark the resource as stopped, without a failure (HIS-51, HIS-58)."""
    resource.role = Role.STOPPED
    resource.next_role = Role.UNKNOWN


def _apply_target_role(w: World, resource: Resource) -> None:
    """Limit the next role to `target-role` (HIS-33)."""
    wanted = target_role(w, resource)
    if wanted != Role.UNKNOWN and (
        resource.next_role == Role.UNKNOWN or wanted < resource.next_role
    ):
        resource.next_role = wanted
