"""Convert configured operations into CIB `op` elements (INP-90..94)."""

from collections.abc import Iterator

from clusterd.model.cib import Op
from clusterd.model.resource import OperationSpec, Primitive
from clusterd.policy.live.notation import Pair, boolean, duration, role
from clusterd.policy.to_cib.blocks import blocks


def operations(primitive: Primitive) -> tuple[Op, ...]:
    """Return the operations as configured."""
    return tuple(
        _op(f"{primitive.name}-{spec.name}-{number}", spec)
        for number, spec in enumerate(primitive.operations)
    )


def _op(identity: str, spec: OperationSpec) -> Op:
    return Op(
        id=identity,
        attributes=dict(_attributes(spec)),
        meta=blocks(
            f"{identity}-meta",
            spec.meta.items(),
            ((each.when, each.meta) for each in spec.rules),
        ),
        params=blocks(
            f"{identity}-params",
            spec.params.items(),
            ((each.when, each.params) for each in spec.rules),
        ),
    )


def _attributes(spec: OperationSpec) -> Iterator[Pair]:
    yield "name", spec.name
    yield "interval", duration(spec.interval)
    if spec.timeout:
        yield "timeout", duration(spec.timeout)
    if spec.on_fail is not None:
        yield "on-fail", spec.on_fail.value
    if spec.role is not None:
        yield "role", role(spec.role)
    if not spec.enabled:
        yield "enabled", boolean(spec.enabled)
    if spec.start_delay > 0:
        yield "start-delay", duration(spec.start_delay)
