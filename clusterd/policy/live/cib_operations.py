"""Convert configured operations to CIB `<op>` elements.

Scheduler rules: INP-90 to INP-94.
"""

from collections.abc import Iterable, Iterator, Mapping

from clusterd.model.cib import Block, Op
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.resource import OnFail, OperationSpec, Ruled
from clusterd.policy.live.notation import Choice, Pair, blocks, boolean, duration, role

_ON_FAIL_NAME = "on-fail"
_STOP_ON_FAIL_WITHOUT_FENCING = (OnFail.IGNORE, OnFail.BLOCK)
"""The only possible responses to a failed stop without fencing (HIS-61, HIS-64)."""


def configured_operations(
    name: ResourceName, specs: Iterable[OperationSpec], *, may_fence: bool
) -> tuple[Op, ...]:
    """Return the configured operations, always including a stop.

    Unless `may_fence`, a failed stop blocks and `on-fail: fence` becomes `stop`
    (HIS-62).
    """
    listed = list(specs)
    if not any(each.name == "stop" and not each.interval for each in listed):
        listed.append(OperationSpec(name="stop", timeout=0.0))
    return tuple(
        _op(f"{name}-{spec.name}-{number}", spec, may_fence=may_fence)
        for number, spec in enumerate(listed)
    )


def _op(identity: str, spec: OperationSpec, *, may_fence: bool) -> Op:
    blocks_silently = (
        spec.name == "stop"
        and not may_fence
        and spec.on_fail not in _STOP_ON_FAIL_WITHOUT_FENCING
    )
    # A meta-attribute, because an XML attribute would keep the failure from expiring
    # (HIS-88).
    implied = [(_ON_FAIL_NAME, OnFail.BLOCK.value)] if blocks_silently else []
    on_fail = None if blocks_silently else spec.on_fail
    if on_fail is OnFail.FENCE and not may_fence:
        on_fail = OnFail.STOP
    meta = _without_fencing(spec.meta, may_fence=may_fence)
    return Op(
        id=identity,
        attributes=dict(op_attributes(spec, on_fail)),
        meta=blocks(
            f"{identity}-meta",
            [*implied, *meta.items()],
            (_choice(spec, each, may_fence=may_fence) for each in spec.rules),
        ),
        params=blocks(
            f"{identity}-params",
            spec.params.items(),
            ((each.when, each.params) for each in spec.rules),
        ),
    )


def _choice(spec: OperationSpec, ruled: Ruled, *, may_fence: bool) -> Choice:
    values = _without_fencing(ruled.meta, may_fence=may_fence)
    if spec.name == "stop":  # A rule must not override its on-fail.
        values.pop(_ON_FAIL_NAME, None)
    return ruled.when, values


def operation_defaults(
    configuration: Configuration, *, may_fence: bool
) -> tuple[Block, ...]:
    """Return the operation defaults."""
    defaults = configuration.operation_defaults
    return blocks(
        "op-options",
        _without_fencing(defaults.meta, may_fence=may_fence).items(),
        (
            (each.when, _without_fencing(each.meta, may_fence=may_fence))
            for each in defaults.rules
        ),
    )


def _without_fencing(meta: Mapping[str, str], *, may_fence: bool) -> dict[str, str]:
    """Return the options, with `on-fail: fence` as `stop` if fencing is impossible."""
    found = dict(meta)
    if found.get(_ON_FAIL_NAME) == OnFail.FENCE.value and not may_fence:
        found[_ON_FAIL_NAME] = OnFail.STOP.value
    return found


def op_attributes(spec: OperationSpec, on_fail: OnFail | None) -> Iterator[Pair]:
    """Yield the XML attributes of an `<op>`."""
    yield "name", spec.name
    yield "interval", duration(spec.interval)
    if spec.timeout > 0:
        yield "timeout", duration(spec.timeout)
    if on_fail is not None:
        yield _ON_FAIL_NAME, on_fail.value
    if spec.role is not None:
        yield "role", role(spec.role)
    if not spec.enabled:
        yield "enabled", boolean(spec.enabled)
    if spec.start_delay > 0:
        yield "start-delay", duration(spec.start_delay)
