"""Default operation timeouts and intervals, taken from agent metadata."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

from clusterd.model.agent import AgentMetadata, AgentName, OperationAdvice
from clusterd.model.configuration import OperationDefaults
from clusterd.model.inheritance import possible_timeouts
from clusterd.model.names import ResourceName
from clusterd.model.promotion import is_promotable, unmonitored_roles
from clusterd.model.resource import (
    OperationSpec,
    Primitive,
    Resource,
    Role,
    map_primitives,
)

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

MetadataLookup: TypeAlias = Callable[[ResourceName, AgentName], AgentMetadata | None]
"""Returns the metadata for a resource with this agent, if there is any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WrittenOperation:
    """An operation as configured; omitted values are None."""

    spec: OperationSpec
    interval: float | None
    timeout: float | None
    depth: int


def apply_agent_defaults(
    written: Sequence[WrittenOperation],
    metadata: AgentMetadata | None,
    agent: AgentName,
    defaults: OperationDefaults,
) -> tuple[OperationSpec, ...]:
    """Fill in omitted values, then add the agent's other advertised operations.

    Without metadata, no operations are added.
    """
    advice = metadata.operations if metadata else ()
    specs = []
    for each in written:
        chosen = _closest_advice(each, advice)
        interval = each.interval
        if interval is None:
            interval = _interval(each.spec.name, chosen)
        spec = replace(each.spec, interval=interval, timeout=each.timeout or 0.0)
        if each.timeout is None:
            spec = _with_timeout(spec, chosen, agent, defaults)
        specs.append(spec)
    names = {each.spec.name for each in written}
    for name in CLUSTER_OPERATIONS:
        chosen = None if name in names else _basic_advice(name, advice)
        if chosen is not None:
            interval = _interval(name, chosen)
            spec = OperationSpec(name=name, interval=interval, timeout=0.0)
            specs.append(_with_timeout(spec, chosen, agent, defaults))
    return tuple(specs)


def with_role_monitors(
    resource: Resource,
    metadata: MetadataLookup,
    defaults: OperationDefaults,
) -> Resource:
    """Give the primitives of a promotable clone or bundle a monitor for each role."""

    def complete(primitive: Primitive) -> Primitive:
        known = metadata(primitive.name, primitive.agent)
        if known is None:
            return primitive
        for role in unmonitored_roles(primitive):
            spec = _role_monitor(primitive, role, known.operations, defaults)
            primitive = replace(primitive, operations=(*primitive.operations, spec))
        return primitive

    return map_primitives(resource, complete) if is_promotable(resource) else resource


def _role_monitor(
    primitive: Primitive,
    role: Role,
    advice: Sequence[OperationAdvice],
    defaults: OperationDefaults,
) -> OperationSpec:
    spec = OperationSpec(name="monitor", role=role, timeout=0.0)
    omitted = WrittenOperation(spec=spec, interval=None, timeout=None, depth=0)
    chosen = _closest_advice(omitted, advice)
    interval = _interval("monitor", chosen)
    # The scheduler ignores monitors that have the same interval (ACT-51).
    while any(each.interval == interval for each in primitive.operations):
        interval += 1.0
    spec = replace(spec, interval=interval)
    return _with_timeout(spec, chosen, primitive.agent, defaults)


def as_written(written: WrittenOperation) -> OperationSpec:
    """Return the operation without defaults; omitted times become 0."""
    return replace(
        written.spec, timeout=written.timeout or 0.0, interval=written.interval or 0.0
    )


def _with_timeout(
    spec: OperationSpec,
    advice: OperationAdvice | None,
    agent: AgentName,
    defaults: OperationDefaults,
) -> OperationSpec:
    """Fill in an omitted timeout, or leave it unset for the scheduler to resolve.

    The agent's value is a minimum (OCF), so `defaults` can raise it but not lower it.
    """
    advised = advice.timeout if advice else 0.0
    is_own = "timeout" in spec.meta or any("timeout" in e.meta for e in spec.rules)
    possible = list(possible_timeouts(defaults, agent, spec))
    shortest = min(each or DEFAULT_TIMEOUT for each in possible)
    if is_own or (any(possible) and shortest >= advised):
        return spec
    return replace(spec, timeout=advised or DEFAULT_TIMEOUT)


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

    Deeper checks are expensive, so they must be configured explicitly.
    """
    for role in (None, "started", "unpromoted"):
        for each in advice:
            if (each.name, each.depth, each.role) == (name, 0, role):
                return each
    return None
