"""Expire failures after `failure-timeout` or a parameter change.

Scheduler rules: HIS-44..47.
"""

from clusterd.policy.act.actions import clear_failcount
from clusterd.policy.act.fence import fence_op
from clusterd.policy.act.reasons import EXPIRED
from clusterd.policy.history.digest import (
    DeferredCheck,
    DeferredCheckKind,
    DigestMatch,
    compare_digests,
    has_uname_address,
)
from clusterd.policy.history.failcount import fail_count, last_failure
from clusterd.policy.history.record import Rc, Record, Status
from clusterd.policy.history.replay import Replay
from clusterd.policy.order.orderings import order_actions
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.unpack.values import seconds
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN

_HEALTHY = frozenset(
    {Rc.OK, Rc.NOT_RUNNING, Rc.PROMOTED, Rc.DEGRADED, Rc.DEGRADED_PROMOTED}
)


def is_expired(replay: Replay, record: Record) -> bool:
    """Return whether the entry has expired; clear the fail count if that is due."""
    if record.status == Status.NOT_INSTALLED:
        return False
    expired, why = _by_time(replay, record)
    if not expired and _parameters_changed(replay, record):
        why = "resource parameters have changed"
    if why:
        _clear(replay, why)
    return expired and not (record.is_probe and record.rc in _HEALTHY)


def _by_time(replay: Replay, record: Record) -> tuple[bool, str]:
    """Return (expired, reason to clear the fail count or "")."""
    w, resource, node = replay.w, replay.resource, replay.node
    timeout = seconds(resource.failure_timeout)
    if timeout <= 0 or record.changed_at < 0:
        return False, ""
    old = w.now >= record.changed_at + timeout and not _awaits_fencing(replay, record)
    effective = fail_count(w, resource, node, entry=record.entry)
    if effective > 0:
        w.note_recheck(last_failure(resource, node) + timeout + 1)
    if not old:
        return False, ""
    if fail_count(w, resource, node, effective=False, entry=record.entry) > 0:
        return effective == 0, EXPIRED if effective == 0 else ""
    reconnects = record.is_last_failure and resource.reconnect_interval > 0
    return True, "reconnect interval is set" if reconnects else ""


def _awaits_fencing(replay: Replay, record: Record) -> bool:
    """Return whether a lost connection must wait for its node's fencing (HIS-46)."""
    resource = replay.resource
    if resource.reconnect_interval <= 0 or not replay.w.options.fencing_enabled:
        return False
    if record.task != "monitor" or record.interval == 0:
        return False
    remote = replay.w.node(resource.id)
    return remote is not None and not remote.remote_fenced


def _parameters_changed(replay: Replay, record: Record) -> bool:
    """Return whether the parameters have changed since the failure (HIS-45)."""
    if not record.is_last_failure or record.task not in {"start", "monitor"}:
        return False
    w, resource, node = replay.w, replay.resource, replay.node
    if has_uname_address(resource, parameters(w, resource, node)):
        deferred = DeferredCheck(record.entry, DeferredCheckKind.LAST_FAILURE)
        w.deferred_digests.append((resource, node, deferred))
        return False
    match = compare_digests(
        w, resource, node, record.entry, record.task, record.interval
    )
    return match in {DigestMatch.MISMATCH, DigestMatch.RESTART}


def _clear(replay: Replay, why: str) -> None:
    """Schedule clear_failcount, after any fencing of a reconnecting remote node."""
    w, resource = replay.w, replay.resource
    clear = clear_failcount(w, resource, replay.node, why)
    if not w.options.fencing_enabled or resource.reconnect_interval <= 0:
        return
    remote = w.node(resource.id)
    if remote is not None:
        fencing = fence_op(w, remote, None, optional=True, reason="")
        order_actions(w, fencing, clear, FIRST_FORCES_THEN, "HIS-45")
