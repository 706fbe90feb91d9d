"""List the values that a resource's parameters and operation timeouts can take.

This includes values inherited from a group, a clone or the operation defaults.

Rules can depend on the node and the time. Checks and safety bounds need to know what
the scheduler can arrive at, so these functions return every possible value. Only a
timeout's tests of the agent and the operation are decided here. The precedence is the
scheduler's (INP-85, INP-90).
"""

from collections.abc import Iterator, Mapping

from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration, OperationDefaults
from clusterd.model.durations import parse_amount
from clusterd.model.resource import Clone, Group, OperationSpec, Primitive, Resource
from clusterd.model.rule_matching import RuleFacts, evaluate

DEFAULT_TIMEOUT_MS = 20_000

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
    configuration: Configuration, primitive: Primitive, facts: RuleFacts | None = None
) -> Iterator[dict[str, str]]:
    """Yield the plain parameters, then those with each conditional rule passing.

    Every value that the agent can receive is in at least one of the results. A rule
    that the `facts` of a node decide is not conditional.
    """
    layers: list[_Layer] = []
    for each in ancestry(configuration, primitive):
        layers += [
            (r.when is None or (evaluate(r.when, facts) if facts else None), r.params)
            for r in each.rules
            if r.params
        ]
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
    facts = RuleFacts(agent=agent, operation=spec)
    for source in (spec, defaults):
        ruled = ((not r.when or evaluate(r.when, facts), r.meta) for r in source.rules)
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


def parse_timeout(text: str | None) -> int:
    """Return a timeout in milliseconds, 20 s if missing, invalid or 0 (INP-14)."""
    return (text and parse_amount(text)) or DEFAULT_TIMEOUT_MS
