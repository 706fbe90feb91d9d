"""List the values that a resource's parameters and operation timeouts can take.

This includes values inherited from a group, a clone or the operation defaults.

Only the scheduler evaluates rules, because they depend on the node and the time. Checks
and safety bounds need to know what it can arrive at, so these functions return every
possible value. The precedence is the scheduler's (INP-85, INP-90).
"""

import re
from collections.abc import Iterator, Mapping, Sequence

from clusterd.model.agent import AgentName
from clusterd.model.cib import Condition, OperationExpression, ResourceExpression, Rule
from clusterd.model.configuration import Configuration, OperationDefaults
from clusterd.model.integers import clamped_int
from clusterd.model.resource import Clone, Group, OperationSpec, Primitive, Resource

DEFAULT_TIMEOUT_MS = 20_000
_AMOUNT = re.compile(r"\s*([+-]?\d+)(?:\.\d*)?\s*(.*)", re.ASCII | re.DOTALL)
_UNIT_MS = (("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000))
"""Units match by prefix, in this order."""

_Layer = tuple[bool | None, Mapping[str, str]]
"""Whether a set of values applies (None: it depends), and the values."""


def ancestry(configuration: Configuration, primitive: Primitive) -> list[Resource]:
    """Return the primitive and the resources that contain it, innermost first."""
    top = configuration.top_of(primitive.name)
    if top is None or isinstance(top, Primitive):
        return [primitive]
    if isinstance(top, Clone) and isinstance(top.child, Group):
        return [primitive, top.child, top]
    return [primitive, top]


def plain_params(configuration: Configuration, primitive: Primitive) -> dict[str, str]:
    """Return the own and inherited parameters where no conditional rule passes."""
    return next(possible_params(configuration, primitive))


def possible_params(
    configuration: Configuration, primitive: Primitive
) -> Iterator[dict[str, str]]:
    """Yield the plain parameters, then those with each conditional rule passing.

    Every value that the agent can receive is in at least one of the results.
    """
    layers: list[_Layer] = []
    for each in ancestry(configuration, primitive):
        layers += [(r.when is None or None, r.params) for r in each.rules if r.params]
        layers.append((True, each.params))
    conditional = (n for n, (applies, _) in enumerate(layers) if applies is None)
    for passing in (None, *conditional):
        found: dict[str, str] = {}
        for number, (applies, values) in enumerate(layers):
            if applies or number == passing:
                found |= {k: v for k, v in values.items() if k not in found}
        yield found


def possible_timeouts(
    defaults: OperationDefaults, agent: AgentName, spec: OperationSpec
) -> Iterator[float | None]:
    """Yield the timeouts that an operation can get; None if it can be left unset."""
    if spec.timeout > 0:
        yield spec.timeout
        return
    for source in (spec, defaults):
        ruled = ((_passes(r.when, agent, spec), r.meta) for r in source.rules)
        for applies, meta in (*ruled, (True, source.meta)):
            if applies is not False and "timeout" in meta:
                yield parse_timeout(meta["timeout"]) / 1000
                if applies:
                    return
    yield None


def longest_timeout(
    defaults: OperationDefaults, primitive: Primitive, action: str
) -> float:
    """Return the longest timeout that a non-recurring action can get, in seconds."""
    spec = primitive.spec_of(action, 0.0) or OperationSpec(name=action, timeout=0.0)
    possible = possible_timeouts(defaults, primitive.agent, spec)
    return max(each or DEFAULT_TIMEOUT_MS / 1000 for each in possible)


def _passes(
    when: Condition | None, agent: AgentName, spec: OperationSpec
) -> bool | None:
    """Evaluate the agent and operation tests of a rule; None if others decide."""
    match when:
        case None:
            return True
        case ResourceExpression():
            wanted = (when.standard, when.provider, when.type)
            actual = (agent.pacemaker_class, agent.provider, agent.type)
            return all(a in (None, b) for a, b in zip(wanted, actual, strict=True))
        case OperationExpression(name=name, interval=interval):
            if name != spec.name or interval is None:
                return name == spec.name
            amount = parse_amount(interval)
            return None if amount is None else amount == round(spec.interval * 1000)
        case Rule(conditions=conditions):
            results = [_passes(each, agent, spec) for each in conditions]
            return _combined((when.boolean_op or "and").lower(), results)
        case _:
            return None


def _combined(boolean_op: str, results: Sequence[bool | None]) -> bool | None:
    if boolean_op not in ("and", "or"):
        return False
    deciding = boolean_op == "or"
    if deciding in results:
        return deciding
    return None if None in results else not deciding or not results


def parse_timeout(text: str | None) -> int:
    """Return a timeout in milliseconds, 20 s if missing, invalid or 0 (INP-14)."""
    return (text and parse_amount(text)) or DEFAULT_TIMEOUT_MS


def parse_amount(text: str) -> int | None:
    """Read a number and a unit as milliseconds; None if invalid (INP-13).

    A fraction is skipped, and a negative amount is 0.
    """
    match = _AMOUNT.match(text)
    if match is None:
        return None
    number, unit = max(clamped_int(match[1]), 0), match[2].lower() or "s"
    if unit.startswith("us"):
        return number // 1000
    return next((number * ms for name, ms in _UNIT_MS if unit.startswith(name)), None)
