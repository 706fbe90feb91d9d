"""Default operation timeouts and intervals, taken from agent metadata."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from clusterd.model.agent import AgentMetadata, OperationAdvice
from clusterd.model.resource import OperationSpec

DEFAULT_MONITOR_INTERVAL = 10.0
"""Seconds; used if neither the configuration nor the agent gives an interval."""

DEFAULT_TIMEOUT = 20.0
"""Seconds; used if neither the configuration nor the agent gives a timeout (OCF)."""

CHECK_LEVEL = "OCF_CHECK_LEVEL"

CLUSTER_OPERATIONS = (
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "notify",
    "migrate_to",
    "migrate_from",
    "reload",
    "reload-agent",
)
"""The actions a cluster can schedule. Source: OCF resource agent API 1.1."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WrittenOperation:
    """An operation as configured; omitted values are None."""

    spec: OperationSpec
    interval: float | None
    timeout: float | None
    depth: int


def apply_agent_defaults(
    written: Sequence[WrittenOperation], metadata: AgentMetadata | None
) -> tuple[OperationSpec, ...]:
    """Fill in omitted values, then add the agent's other advertised operations.

    Without metadata, no operations are added.
    """
    advice = metadata.operations if metadata else ()
    specs = [_fill_defaults(each, advice) for each in written]
    names = {each.spec.name for each in written}
    for name in CLUSTER_OPERATIONS:
        chosen = None if name in names else _basic_advice(name, advice)
        if chosen is not None:
            timeout = chosen.timeout or DEFAULT_TIMEOUT
            interval = _interval(name, chosen)
            specs.append(OperationSpec(name=name, interval=interval, timeout=timeout))
    return tuple(specs)


def as_written(written: WrittenOperation) -> OperationSpec:
    """Return the operation without defaults; omitted times become 0."""
    return replace(
        written.spec, timeout=written.timeout or 0.0, interval=written.interval or 0.0
    )


def _fill_defaults(
    written: WrittenOperation, advice: Sequence[OperationAdvice]
) -> OperationSpec:
    chosen = _closest_advice(written, advice)
    timeout, interval = written.timeout, written.interval
    if timeout is None:
        timeout = chosen.timeout if chosen else DEFAULT_TIMEOUT
    if interval is None:
        interval = _interval(written.spec.name, chosen)
    return replace(written.spec, timeout=timeout, interval=interval)


def _interval(name: str, advice: OperationAdvice | None) -> float:
    if name != "monitor":
        return 0.0
    return advice.interval if advice and advice.interval else DEFAULT_MONITOR_INTERVAL


def _closest_advice(
    written: WrittenOperation, advice: Sequence[OperationAdvice]
) -> OperationAdvice | None:
    """Return the advertised action with this name and the closest role and depth."""
    same = [each for each in advice if each.name == written.spec.name]
    role = written.spec.role.value if written.spec.role else None
    return min(
        same,
        key=lambda each: (each.role != role, abs(each.depth - written.depth)),
        default=None,
    )


def _basic_advice(
    name: str, advice: Sequence[OperationAdvice]
) -> OperationAdvice | None:
    """Return the advertised action for depth 0 and the default role.

    Deeper checks are expensive and promoted-role checks need a promotable clone, so
    both must be configured explicitly.
    """
    for role in (None, "started", "unpromoted"):
        for each in advice:
            if (each.name, each.depth, each.role) == (name, 0, role):
                return each
    return None
