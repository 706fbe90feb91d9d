"""Find out which attributes the scheduler reads, and for which resources.

Fencing levels and the members of load balancers also read attributes. They are not
listed here, because they follow the replicated state without a plan.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from clusterd.model.attribute import AttributeChange, AttributeKind, NodeAttribute
from clusterd.model.cib import Condition, Expression
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.constraint import Colocation, SetColocation, Ticket
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import ancestry
from clusterd.model.locations import location_targets
from clusterd.model.names import ResourceName
from clusterd.model.promotion import is_promotable
from clusterd.model.remote_placement import is_interpreted
from clusterd.model.resource import primitives_of
from clusterd.model.resource_relations import tops_named_by
from clusterd.model.rule_matching import expressions_in, with_submatches
from clusterd.model.status import Hold
from clusterd.policy.live.cib_options import property_pairs

_HEALTH = "#health"
_PROMOTION = "master-"


class Use(Enum):
    """How an attribute is used, other than in the test of a rule."""

    VALUE = auto()
    SCORE = auto()
    CAPACITY = auto()


@dataclass(frozen=True, slots=True)
class Reader:
    """One use of an attribute, for a top-level resource or (None) for all."""

    top: ResourceName | None
    use: Use | Expression


class AttributeReaders:
    """The uses of attributes in a configuration and its runtime constraints."""

    def __init__(self, configuration: Configuration, holds: Iterable[Hold]) -> None:
        self._configuration = configuration
        self._configured = _configured_readers(configuration)
        self._held = _by_name(_of_holds(configuration, holds))
        properties = configuration.properties
        self._reads_health = _may_differ(properties, "node-health-strategy", "none")
        self._reads_capacity = _may_differ(properties, "placement-strategy", "default")

    def of(self, attribute: NodeAttribute | AttributeChange) -> Sequence[Reader]:
        """Return the uses of an attribute; without any, it cannot change a plan."""
        name = attribute.name
        match attribute.kind:
            case AttributeKind.PRIVATE | AttributeKind.CLUSTER:
                return ()
            case AttributeKind.UTILIZATION:
                return [Reader(None, Use.CAPACITY)] if self._reads_capacity else ()
            case AttributeKind.NEED:
                top = self._configuration.top_of(ResourceName(name.partition("/")[0]))
                if top is None or not self._reads_capacity:
                    return ()
                return [Reader(top.name, Use.VALUE)]
            case AttributeKind.TICKET:
                return [
                    Reader(top, Use.VALUE)
                    for each in self._configuration.constraints
                    if isinstance(each, Ticket) and each.ticket == name
                    for top in tops_named_by(self._configuration, each)
                ]
            case AttributeKind.PERMANENT | AttributeKind.TRANSIENT:
                named = (*self._configured.get(name, ()), *self._held.get(name, ()))
                return (*named, *self._built_in(name))

    def read(self, attributes: Iterable[NodeAttribute]) -> list[NodeAttribute]:
        """Return those attributes that can change a plan."""
        return [each for each in attributes if self.of(each)]

    def _built_in(self, name: str) -> Iterator[Reader]:
        if name.startswith(_HEALTH):
            if self._reads_health:
                yield Reader(None, Use.SCORE)
        elif name.startswith(_PROMOTION):
            part = ResourceName(name.removeprefix(_PROMOTION).partition(":")[0])
            top = self._configuration.top_of(part)
            if top is not None and is_promotable(top):
                yield Reader(top.name, Use.SCORE)
        elif is_interpreted(name):
            yield Reader(None, Use.VALUE)


@IdentityCache
def attribute_readers(
    configuration: Configuration, holds: tuple[Hold, ...]
) -> AttributeReaders:
    """Return the uses of attributes."""
    return AttributeReaders(configuration, holds)


_Named = Iterator[tuple[str, Reader]]


def _by_name(readers: _Named) -> dict[str, dict[Reader, None]]:
    found: dict[str, dict[Reader, None]] = {}
    for name, reader in readers:
        found.setdefault(name, {})[reader] = None
    return found


@IdentityCache
def _configured_readers(configuration: Configuration) -> dict[str, dict[Reader, None]]:
    return _by_name(_of_configuration(configuration))


def _of_configuration(configuration: Configuration) -> _Named:
    defaults = configuration.operation_defaults.rules
    for rule in (*configuration.resource_default_rules, *defaults):
        yield from _of_rule(None, rule.when)
    for top in configuration.resources:
        for primitive in primitives_of(top):
            for owner in (*ancestry(configuration, primitive), *primitive.operations):
                for rule in owner.rules:
                    yield from _of_rule(top.name, rule.when)
    for target in location_targets(configuration):
        yield from _of_rule(target.top, target.when, target.submatches)
        if target.score_attribute:
            yield target.score_attribute, Reader(target.top, Use.SCORE)
    for each in configuration.constraints:
        if isinstance(each, Colocation | SetColocation) and each.node_attribute:
            for name in tops_named_by(configuration, each):
                yield each.node_attribute, Reader(name, Use.VALUE)


def _of_holds(configuration: Configuration, holds: Iterable[Hold]) -> _Named:
    for hold in holds:
        rule = hold.constraint and hold.constraint.rule
        top = hold.resource and configuration.top_of(hold.resource)
        if rule and top:
            yield from _of_rule(top.name, rule)
            if rule.score_attribute:
                yield rule.score_attribute, Reader(top.name, Use.SCORE)


def _of_rule(
    top: ResourceName | None, when: Condition | None, submatches: Sequence[str] = ()
) -> _Named:
    for test in expressions_in(when):
        yield with_submatches(test.attribute or "", submatches), Reader(top, test)


def _may_differ(properties: Properties, option: str, default: str) -> bool:
    """Tell whether a cluster option has another value, now or by a rule."""
    ruled = (pair for rule in properties.rules for pair in rule.meta.items())
    pairs = (*property_pairs(properties), *ruled)
    return any(name == option and value != default for name, value in pairs)
