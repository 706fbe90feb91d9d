"""Resolve the `on-fail` policy of a failed operation.

Scheduler rules: HIS-60..65.
"""

from enum import IntEnum

from clusterd.model.cib import Op
from clusterd.policy.history.record import AFTER_KILL, Record
from clusterd.policy.unpack.operations import find_op, op_enabled, op_interval, op_meta
from clusterd.policy.unpack.values import parse_role
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class OnFail(IntEnum):
    """Responses to a failure, from least to most severe (HIS-56.2)."""

    IGNORE = 0
    DEMOTE = 1
    RESTART = 2
    RESET_REMOTE = 3
    RESTART_CONTAINER = 4
    BAN = 5
    BLOCK = 6
    STOP = 7
    STANDBY = 8
    FENCE = 9


_POLICIES = {
    "block": OnFail.BLOCK,
    "fence": OnFail.FENCE,
    "standby": OnFail.STANDBY,
    "ignore": OnFail.IGNORE,
    "nothing": OnFail.IGNORE,
    "migrate": OnFail.BAN,
    "stop": OnFail.STOP,
    "restart": OnFail.RESTART,
    "restart-container": OnFail.RESTART_CONTAINER,
    "demote": OnFail.DEMOTE,
}
_NOT_FOR_STOP = frozenset({"standby", "demote", "stop"})


def resolve_on_fail(w: World, resource: Resource, record: Record) -> OnFail:
    """Return the effective on-fail policy of the recorded operation."""
    task, interval = record.task, record.interval
    if task == "lrm_delete":
        return OnFail.IGNORE
    op = find_op(resource, task, interval, include_disabled=True)
    value = _configured(w, resource, task, interval, op)
    if record.entry.get(AFTER_KILL) and value != "ignore":
        value = None  # It is not the resource's failure, and only needs a restart.
    if not resource.managed and _needs_reset(resource, record):
        value = None
    meant = _POLICIES.get(value) if value is not None else None
    if meant is OnFail.FENCE and not w.options.fencing_enabled:
        return OnFail.STOP
    if meant is None or (meant is OnFail.RESTART_CONTAINER and not resource.launcher):
        return _default(w, resource, record)
    return meant


def _configured(
    w: World, resource: Resource, task: str, interval: int, op: Op | None
) -> str | None:
    """Return the configured value if it is allowed for that operation (HIS-61)."""
    meta = op_meta(w, resource, task, interval, op)
    value = meta.get("on-fail")
    if value is None:
        return _of_promoted_monitor(resource) if task == "demote" else None
    value = value.lower()
    if task == "stop" and value in _NOT_FOR_STOP:
        return None
    if value == "demote" and not _may_demote(task, interval, meta):
        return None
    return value


def _may_demote(task: str, interval: int, meta: dict[str, str]) -> bool:
    """Return whether `on-fail=demote` is valid for the operation."""
    if task == "promote":
        return True
    return task == "monitor" and interval > 0 and _is_promoted(meta.get("role"))


def _of_promoted_monitor(resource: Resource) -> str | None:
    """Return the last on-fail other than demote among the Promoted monitors."""
    found = None
    for op in resource.ops:
        value = op.get("on-fail")
        if value is None or value.lower() == "demote":
            continue
        if op.get("name") == "monitor" and op_interval(op) > 0 and op_enabled(op):
            found = value.lower() if _is_promoted(op.get("role")) else found
    return found


def _is_promoted(role: str | None) -> bool:
    """Return whether a text names the promoted role."""
    try:
        return parse_role(role) == Role.PROMOTED
    except ValueError:
        return False


def _needs_reset(resource: Resource, record: Record) -> bool:
    """Return whether the failure means a lost remote connection (HIS-63)."""
    return (
        resource.remote_connection
        and resource.launcher is None
        and not record.is_probe
        and record.task != "start"
    )


def _default(w: World, resource: Resource, record: Record) -> OnFail:
    """Return the default policy (HIS-64)."""
    if resource.launcher is not None:
        return OnFail.RESTART_CONTAINER
    if _needs_reset(resource, record):
        return OnFail.RESET_REMOTE if resource.managed else OnFail.STOP
    if record.task == "stop":
        return OnFail.FENCE if w.options.fencing_enabled else OnFail.BLOCK
    return OnFail.RESTART


def role_after_failure(resource: Resource, record: Record, on_fail: OnFail) -> Role:
    """Return the resource's next role after the failure (HIS-65)."""
    if on_fail is OnFail.STOP:
        return Role.STOPPED
    if on_fail is OnFail.RESET_REMOTE and resource.reconnect_interval > 0:
        return Role.STOPPED
    return Role.UNPROMOTED if record.task == "promote" else Role.STARTED
