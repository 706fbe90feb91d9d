"""Schedule restarts, reloads and cancels after configuration changes.

Scheduler rules: HIS-100..108.
"""

from clusterd.model.cib import HistoryOp, HistoryResource
from clusterd.policy.act.actions import (
    clear_failcount,
    demote_key,
    ensure_action,
    op_key,
    required_stop,
    stop_key,
)
from clusterd.policy.act.fence import unfence_required
from clusterd.policy.act.reasons import REDEFINED, set_reason
from clusterd.policy.act.recurring import cancel_recorded
from clusterd.policy.history.digest import (
    DeferredCheck,
    DeferredCheckKind,
    DigestMatch,
    compare_digests,
    has_uname_address,
    may_reload,
    only_private_changed,
)
from clusterd.policy.history.failcount import fail_count
from clusterd.policy.history.record import Record, interval_of, oldest_first
from clusterd.policy.history.recurring import start_and_stop
from clusterd.policy.order.orderings import order, order_resources
from clusterd.policy.unpack.operations import find_op
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import CANCELS_FIRST, ORDERED
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_STARTS = frozenset({"monitor", "promote", "migrate_from"})
"""Non-recurring tasks for which a change repeats the start instead."""
_COMPARED = frozenset({"monitor", "start", "promote", "migrate_from"})
"""Operations that are compared even if they do not recur (HIS-102)."""


def process_changes(w: World) -> None:
    """Compare the recorded operations with the configuration (HIS-100)."""
    for node in w.nodes:
        state = w.states.get(node)
        if state is None or not (node.avail or node.maintenance):
            continue
        for entry in state.resources:
            if not entry.operations:
                continue
            for resource in _primitives_named(w, entry.id):
                _process_entry(w, resource, node, entry)


def _primitives_named(w: World, name: str) -> list[Resource]:
    """Return the primitives with that id or history name."""
    by_id = w.by_id.get(name)
    found = [] if by_id is None else [by_id]
    found += [each for each in w.by_history.get(name, ()) if each is not by_id]
    return [each for each in found if not each.is_collective]


def _process_entry(
    w: World, resource: Resource, node: Node, entry: HistoryResource
) -> None:
    """Check one resource on one node (HIS-101, HIS-102)."""
    if resource.removed:
        clone = resource.top_below_bundle
        if not clone.is_clone or clone.unique:
            schedule_cleanup(w, resource, node)
        return
    is_active = node in resource.active
    if _agent_changed(resource, entry):
        unfence_required(w, node, "Device definition changed", resource)
        if is_active:
            required_stop(w, resource, node)
            resource.start_pending = True
        schedule_cleanup(w, resource, node)
    if is_active:
        _process_operations(w, resource, node, entry)


def schedule_cleanup(w: World, resource: Resource, node: Node) -> None:
    """Delete the resource's history on the node, between stop and start (HIS-108)."""
    if resource.failed or node.unclean or not node.online:
        return
    ensure_action(
        w, resource, op_key(resource.id, "delete"), "delete", node, optional=False
    )
    order_resources(w, resource, "stop", resource, "delete", ORDERED, "HIS-108")
    order_resources(w, resource, "delete", resource, "start", ORDERED, "HIS-108")


def _agent_changed(resource: Resource, entry: HistoryResource) -> bool:
    """Return whether the history was written with another agent."""
    get = entry.attributes.get
    return (
        (get("type") or "") != resource.type
        or (get("provider") or "") != resource.provider
        or (get("class") or "") != resource.standard
    )


def _process_operations(
    w: World, resource: Resource, node: Node, entry: HistoryResource
) -> None:
    """Check the operations since the resource was last started (HIS-102)."""
    records = oldest_first(entry.operations)
    start, stop = start_and_stop(records)
    if start < stop:
        return
    for record in records[max(start, 0) :]:
        _process_operation(w, resource, node, record)


def _process_operation(
    w: World, resource: Resource, node: Node, record: Record
) -> None:
    """Cancel a recurring operation in maintenance; otherwise check for changes."""
    recurs = record.interval > 0
    if recurs and (resource.in_maintenance or node.maintenance):
        call_id = record.entry.get("call-id") or ""
        why = "maintenance mode"
        cancel_recorded(w, resource, record.task, record.interval, node, call_id, why)
    elif recurs or record.task in _COMPARED:
        if has_uname_address(resource, parameters(w, resource, node)):
            deferred = DeferredCheck(record.entry, DeferredCheckKind.ACTIVE)
            w.deferred_digests.append((resource, node, deferred))
        else:
            _check_definition(w, resource, node, record.entry)


def _check_definition(
    w: World, resource: Resource, node: Node, entry: HistoryOp
) -> None:
    """Handle a changed operation, and clear the resource's fail count if it changed."""
    if was_redefined(w, resource, node, entry) and fail_count(w, resource, node) != 0:
        clear_failcount(w, resource, node, "action definition changed")


def was_redefined(w: World, resource: Resource, node: Node, entry: HistoryOp) -> bool:
    """Schedule whatever a changed operation needs; return whether it changed.

    The possible responses are a cancel, reschedule, reload or restart (HIS-103).
    """
    task, interval = entry.get("operation") or "", interval_of(entry)
    if interval > 0 and find_op(resource, task, interval) is None:
        _cancel_removed(w, resource, node, entry)
        return True
    match = compare_digests(w, resource, node, entry, task, interval)
    if match is DigestMatch.MATCH or only_private_changed(
        w, resource, node, entry, task, interval
    ):
        return False
    if match is DigestMatch.RESTART:
        _restart(w, resource, node, task, interval)
    elif interval > 0:
        _reschedule(w, resource, node, task, interval)
    elif may_reload(entry):
        _reload(w, resource, node)
    else:
        _restart(w, resource, node, task, interval)
    return True


def _cancel_removed(w: World, resource: Resource, node: Node, entry: HistoryOp) -> None:
    """Cancel a recurring operation that is no longer configured."""
    if not w.options.cancel_removed_actions:
        return
    task, interval = entry.get("operation") or "", interval_of(entry)
    call_id = entry.get("call-id") or ""
    cancel_recorded(w, resource, task, interval, node, call_id, "orphan")


def _restart(
    w: World, resource: Resource, node: Node, task: str, interval: int
) -> None:
    """Require the operation on any node; a required start causes a restart."""
    if interval == 0 and task in _STARTS:
        task = "start"
    if task == "start":
        resource.redefined_on += (node.name,)
    key = op_key(resource.id, task, interval)
    action = ensure_action(w, resource, key, task, None, optional=False)
    set_reason(action, REDEFINED, overwrite=True, rule="HIS-103", source=resource.id)
    unfence_required(w, node, "Device parameters changed", resource)


def _reschedule(
    w: World, resource: Resource, node: Node, task: str, interval: int
) -> None:
    """Reschedule a recurring operation with its new parameters."""
    unfence_required(w, node, "Device parameters changed (reschedule)", resource)
    key = op_key(resource.id, task, interval)
    ensure_action(w, resource, key, task, node, optional=True).reschedule = True


def _reload(w: World, resource: Resource, node: Node) -> None:
    """Schedule `reload-agent`, which applies parameters without a restart (HIS-106)."""
    unfence_required(w, node, "Device parameters changed", resource)
    if not resource.managed or resource.failed:
        return
    if resource.start_pending:
        required_stop(w, resource, node)
        return
    resource.reload = True
    key = op_key(resource.id, "reload-agent")
    action = ensure_action(w, resource, key, "reload-agent", node, optional=False)
    set_reason(action, REDEFINED, rule="HIS-106", source=resource.id)
    for undone_by in (stop_key(resource), demote_key(resource)):
        flags = ORDERED | CANCELS_FIRST
        order(w, None, action, "", resource, None, undone_by, flags, "HIS-106")


def process_deferred(w: World) -> None:
    """Run the digest checks that had to wait for assignment (ACT-10.1)."""
    for resource, node, deferred in w.deferred_digests:
        assert isinstance(deferred, DeferredCheck)
        if deferred.check is DeferredCheckKind.ACTIVE:
            _check_definition(w, resource, node, deferred.entry)
        elif _last_failure_outdated(w, resource, node, deferred.entry):
            clear_failcount(w, resource, node, "resource parameters have changed")
    w.deferred_digests.clear()


def _last_failure_outdated(
    w: World, resource: Resource, node: Node, entry: HistoryOp
) -> bool:
    """Return whether the parameters have changed since the failure (HIS-45)."""
    task = entry.get("operation") or ""
    match = compare_digests(w, resource, node, entry, task, interval_of(entry))
    return match in {DigestMatch.MISMATCH, DigestMatch.RESTART}
