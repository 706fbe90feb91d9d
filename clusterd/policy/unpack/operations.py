"""Find a resource's `<op>` definitions in the CIB and compute their meta-attributes.

Scheduler rules: INP-90..93, HIS-60.
"""

from clusterd.model.cib import Op
from clusterd.model.inheritance import parse_timeout
from clusterd.policy.unpack.attribute_sets import merge
from clusterd.policy.unpack.iso8601 import parse_date
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.unpack.values import (
    is_true,
    parse_interval,
    valid_interval,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_MIGRATIONS = ("migrate_to", "migrate_from")


def op_interval(op: Op) -> int:
    """Return the operation's interval in milliseconds."""
    return parse_interval(op.get("interval"))


def op_enabled(op: Op) -> bool:
    """Return whether the operation is enabled."""
    enabled = op.get("enabled")
    return enabled is None or is_true(enabled)


def find_op(
    resource: Resource, name: str, interval_ms: int, *, include_disabled: bool = False
) -> Op | None:
    """Return the first op of that name and interval.

    Migrations fall back to an op named `migrate` with interval 0 (HIS-60).
    """
    for op in resource.ops:
        if op.get("name") != name or op_interval(op) != interval_ms:
            continue
        if include_disabled or op_enabled(op):
            return op
    if name in _MIGRATIONS:
        return find_op(resource, "migrate", 0, include_disabled=include_disabled)
    return None


def op_meta(
    w: World, resource: Resource, task: str, interval_ms: int, op: Op | None
) -> dict[str, str]:
    """Return the final meta-attributes of an operation (INP-90).

    `timeout`, `interval` and `start-delay` are milliseconds; an interval of 0 is
    left out. Everything else is as written.
    """
    context = (task, interval_ms)
    meta: dict[str, str] = {}
    if op is not None:
        meta.update(op.attributes)
        merge(w, meta, op.meta, resource=resource, op=context)
    is_probe = task == "monitor" and interval_ms == 0
    if is_probe and "timeout" not in meta:
        _borrow_timeout(resource, meta)
    merge(w, meta, w.cib.op_defaults, resource=resource, op=context)
    meta.pop("id", None)
    meta.pop("interval", None)
    if interval_ms > 0:  # INP-91
        meta["interval"] = str(interval_ms)
    _set_timeout(w, resource, meta, fence_check=is_probe or task == "start")
    _set_start_delay(w, meta, interval_ms)
    return meta


def _borrow_timeout(resource: Resource, meta: dict[str, str]) -> None:
    """INP-90: a probe takes the timeout of the most frequent monitor."""
    monitors = [
        op
        for op in resource.ops
        if op.get("name") == "monitor" and op_interval(op) > 0 and op_enabled(op)
    ]
    timeout = min(monitors, key=op_interval).get("timeout") if monitors else None
    if timeout is not None:
        meta["timeout"] = timeout


def _set_timeout(
    w: World, resource: Resource, meta: dict[str, str], *, fence_check: bool
) -> None:
    """Set the timeout; `pcmk_monitor_timeout` wins for device checks (INP-92)."""
    timeout = meta.get("timeout")
    if fence_check and resource.fence_device:
        own = parameters(w, resource, None).get("pcmk_monitor_timeout")
        timeout = timeout if own is None else own
    meta["timeout"] = str(parse_timeout(timeout))


def _set_start_delay(w: World, meta: dict[str, str], interval_ms: int) -> None:
    """Set the delay from `start-delay` or `interval-origin` (INP-93)."""
    delay = meta.get("start-delay")
    if delay is not None:
        meta["start-delay"] = str(valid_interval(delay) or 0)
        return
    origin = parse_date(meta.get("interval-origin", ""))
    if origin is not None and interval_ms > 0:
        interval = max(interval_ms // 1000, 1)
        wait = -(int(w.now) - int(origin.timestamp())) % interval
        meta["start-delay"] = str(wait * 1000)
