"""Convert cluster properties and node settings into CIB elements (INP-19..24)."""

from collections.abc import Callable, Iterator
from typing import Any

from clusterd.model.cib import Block, CibNode
from clusterd.model.configuration import Configuration, NodeSettings, Properties
from clusterd.model.property_table import PROPERTY_TABLE, PropertyType
from clusterd.policy.live.notation import Pair, boolean, duration, score
from clusterd.policy.to_cib.blocks import blocks

_FORMATTERS: dict[PropertyType, Callable[[Any], str]] = {
    PropertyType.BOOLEAN: boolean,
    PropertyType.INTEGER: str,
    PropertyType.DURATION: duration,
    PropertyType.SCORE: score,
    PropertyType.CHOICE: lambda value: getattr(value, "value", value),
}


def options(configuration: Configuration) -> tuple[Block, ...]:
    """Return the cluster's options."""
    properties = configuration.properties
    pairs = [("cluster-name", configuration.cluster_name), *property_pairs(properties)]
    choices = ((each.when, each.meta) for each in properties.rules)
    return blocks("cluster-options", pairs, choices)


def property_pairs(properties: Properties) -> Iterator[Pair]:
    """Yield the properties that have a value, under their Pacemaker names."""
    for spec in PROPERTY_TABLE:
        value = getattr(properties, spec.attribute)
        if spec.pacemaker_names and value is not None:
            yield spec.pacemaker_names[0], _FORMATTERS[spec.type](value)
    yield from properties.extra.items()


def node(settings: NodeSettings) -> CibNode:
    """Return a configured node."""
    identity = settings.number or settings.name
    return CibNode(
        id=identity,
        name=settings.name,
        type=settings.kind.value,
        score=None if settings.score is None else score(settings.score),
        attributes=blocks(
            f"nodes-{identity}",
            _attributes(settings),
            ((each.when, each.attributes) for each in settings.rules),
        ),
        utilization=blocks(
            f"nodes-{identity}-utilization",
            settings.utilization.items(),
            ((each.when, each.utilization) for each in settings.rules),
        ),
    )


def _attributes(settings: NodeSettings) -> Iterator[Pair]:
    if settings.standby:
        yield "standby", "true"
    if settings.maintenance:
        yield "maintenance", "true"
    yield from settings.attributes.items()
