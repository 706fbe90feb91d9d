"""Convert CIB operations to clusterd operations."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.config.agent_defaults import CLUSTER_OPERATIONS
from clusterd.config.cib.convert_blocks import merge_blocks
from clusterd.config.cib.convert_values import AttributeValues, interval_of, seconds_of
from clusterd.config.import_report import ImportReport
from clusterd.config.resources import INTERVAL_MIN
from clusterd.model.cib import CibPrimitive, Op
from clusterd.model.resource import OnFail, OperationSpec

_LEGACY_ON_FAIL = {"migrate": OnFail.BAN, "nothing": OnFail.IGNORE}
"""Alternative spellings of `on-fail` values (HIS-62)."""


def convert_operations(
    primitive: CibPrimitive, report: ImportReport
) -> tuple[OperationSpec, ...]:
    """Return the supported operations, grouped by name."""
    found = list(_each(primitive, report))
    names = list(dict.fromkeys(each.name for each in found))
    return tuple(sorted(found, key=lambda each: names.index(each.name)))


def _each(primitive: CibPrimitive, report: ImportReport) -> Iterator[OperationSpec]:
    seen: set[tuple[str, int, str]] = set()
    for op in _with_migrations(primitive, report):
        name = op.get("name") or ""
        interval = interval_of(op.get("interval") or "0")
        problem = (
            _unsupported_reason(name, interval) if op.id else "the operation has no id"
        )
        if problem is None and interval is not None:
            key = (name, round(interval * 1000), (op.get("role") or "").lower())
            if key not in seen:
                seen.add(key)
                yield _operation(op, name, interval, report)
                continue
            problem = "another operation has the same name, interval and role"
        written = (
            f"operation `{name}` (interval {op.get('interval')}) of `{primitive.id}`"
        )
        is_unused = name not in CLUSTER_OPERATIONS and not interval
        note = report.ignored if is_unused else report.left_behind
        note(op.line, f"{written}: {problem}")


def _with_migrations(primitive: CibPrimitive, report: ImportReport) -> Iterator[Op]:
    """Yield the operations, with `migrate` as the two that it stands for (HIS-60)."""
    names = {each.get("name") for each in primitive.operations}
    for op in primitive.operations:
        if op.get("name") != "migrate":
            yield op
            continue
        text = "was copied to `migrate_to` and `migrate_from`, unless they are defined"
        report.changed(op.line, f"operation `migrate` of `{primitive.id}` {text}")
        for name in ("migrate_to", "migrate_from"):
            if name not in names:
                yield replace(op, attributes={**op.attributes, "name": name})


def _unsupported_reason(name: str, interval: float | None) -> str | None:
    """Return why an operation cannot be imported, or None."""
    if name not in CLUSTER_OPERATIONS:
        return "clusterd does not support this operation"
    if interval is None:
        return "invalid interval"
    if interval and name != "monitor":
        return "only `monitor` can have an interval"
    return (
        f"the interval is shorter than {INTERVAL_MIN:g} s"
        if 0 < interval < INTERVAL_MIN
        else None
    )


def _operation(
    op: Op, name: str, interval: float, report: ImportReport
) -> OperationSpec:
    values = AttributeValues(
        {k: v for k, v in op.attributes.items() if k not in _TYPED_ATTRIBUTES}
    )
    meta, params = merge_blocks(op.meta, report), merge_blocks(op.params, report)
    enabled = values.flag("enabled")
    return OperationSpec(
        name=name,
        interval=interval,
        timeout=_timeout(op, report),
        on_fail=_on_fail(values),
        role=values.role("role"),
        enabled=enabled is not False,
        start_delay=values.seconds("start-delay") or 0.0,
        params=params.plain,
        # XML attributes of the operation override its meta attributes.
        meta={**meta.plain, **values.remaining()},
        rules=meta.rules("meta") + params.rules("params"),
    )


_TYPED_ATTRIBUTES = frozenset({"name", "interval", "timeout"})


def _timeout(op: Op, report: ImportReport) -> float:
    """Return the timeout: 0 if unset, 20 s if invalid (INP-14)."""
    written = op.get("timeout")
    if written is None:
        return 0.0
    seconds = seconds_of(written)
    if seconds:
        return seconds
    report.changed(op.line, f"invalid timeout `{written}`; using 20s")
    return 20.0


def _on_fail(values: AttributeValues) -> OnFail | None:
    return values.choice(_LEGACY_ON_FAIL, "on-fail") or values.word(OnFail, "on-fail")
