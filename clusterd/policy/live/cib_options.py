"""Convert cluster properties and resource options to CIB name-value pairs."""

from collections.abc import Callable, Iterator
from typing import Any

from clusterd.model.configuration import Properties
from clusterd.model.property_table import PROPERTY_TABLE, PropertyType
from clusterd.model.resource import Meta
from clusterd.policy.live.notation import Pair, boolean, duration, role, score


def _choice(value: object) -> str:
    return str(getattr(value, "value", value))


_FORMATTERS: dict[PropertyType, Callable[[Any], str]] = {
    PropertyType.BOOLEAN: boolean,
    PropertyType.INTEGER: str,
    PropertyType.DURATION: duration,
    PropertyType.SCORE: score,
    PropertyType.CHOICE: _choice,
    PropertyType.TEXT: str,
}


def property_pairs(properties: Properties) -> Iterator[Pair]:
    """Yield the properties that have a value, under their Pacemaker names."""
    for spec in PROPERTY_TABLE:
        value = getattr(properties, spec.attribute)
        if spec.pacemaker_names and value is not None:
            yield spec.pacemaker_names[0], _FORMATTERS[spec.type](value)
    yield from properties.extra.items()


def meta_pairs(meta: Meta) -> Iterator[Pair]:
    """Yield the options that are set; clusterd's own too, so they are inherited."""
    options: tuple[tuple[str, Any, Callable[[Any], str]], ...] = (
        ("target-role", meta.target_role, role),
        ("is-managed", meta.is_managed, boolean),
        ("maintenance", meta.maintenance, boolean),
        ("priority", meta.priority, score),
        ("resource-stickiness", meta.stickiness, score),
        ("migration-threshold", meta.migration_threshold, score),
        ("failure-timeout", meta.failure_timeout, duration),
        ("critical", meta.critical, boolean),
        ("on-doubt", meta.on_doubt, _choice),
        ("release", meta.release, _choice),
        ("events", meta.events, boolean),
        ("requires", meta.requires, _choice),
        ("multiple-active", meta.multiple_active, _choice),
        ("allow-migrate", meta.allow_migrate, boolean),
        ("remote-node", meta.remote_node, str),
    )
    for name, value, formatter in options:
        if value is not None:
            yield name, formatter(value)
    yield from meta.extra.items()
