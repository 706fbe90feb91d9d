"""Hide agent parameter values in parsed configurations.

The private fields of a load balancer (`model.private_fields`) and a clone's rejoin
commands count as parameters.
"""

from collections.abc import Callable, Mapping
from dataclasses import fields, is_dataclass, replace
from typing import Any, TypeAlias, cast

from clusterd.config.agent_defaults import CHECK_LEVEL
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import Listener, LoadBalancer, Pool
from clusterd.model.private_fields import is_private_stored
from clusterd.model.resource import Bundle, Clone, Group, OperationSpec, Primitive
from clusterd.model.secrets import HIDDEN

_PARAMETER_FIELDS = ("params", "container")
"""The fields whose values are passed to an agent or a container engine."""
_COMMAND_FIELDS = ("rejoin_command", "rejoin_if")
CHANGED = f"{HIDDEN} (changed)"
PRIVATE_FIELD = "load balancer credentials"
"""The parameter name of every private field; `is_secret_name` is true for it."""

Location: TypeAlias = tuple[object, ...]
"""A resource name, the operation or rule within it if any, and the parameter name."""
Rewrite: TypeAlias = Callable[[Location, str], str]


def parameters(configuration: Configuration) -> dict[Location, str]:
    """Return every parameter value, including those of operations and rules."""
    found: dict[Location, str] = {}
    map_parameters(configuration, found.setdefault)
    return found


def map_parameters(configuration: Configuration, rewrite: Rewrite) -> Configuration:
    """Return the configuration with `rewrite` applied to every parameter value."""
    return cast("Configuration", _mapped(configuration, (), rewrite))


def hide_private_fields(configuration: Configuration) -> Configuration:
    """Return the configuration with `***` in its load balancers' private fields."""
    hidden = map_parameters(
        Configuration(load_balancers=configuration.load_balancers),
        lambda _at, _: HIDDEN,
    )
    return replace(configuration, load_balancers=hidden.load_balancers)


def _mapped(value: object, at: Location, rewrite: Rewrite) -> object:
    if isinstance(value, str) and value and at[0] == "load_balancers":
        is_private = is_private_stored([each for each in at if isinstance(each, str)])
        return rewrite((*at, PRIVATE_FIELD), value) if is_private else value
    if isinstance(value, tuple):
        return tuple(_mapped(v, (*at, i), rewrite) for i, v in enumerate(value))
    if not is_dataclass(value) or isinstance(value, type):
        return value
    # Locations use names, not positions, so that they survive reordering.
    if isinstance(value, Primitive | Group | Clone | Bundle):
        at = (value.name,)
    elif isinstance(value, OperationSpec):
        at = (*at[:-1], value.name, value.interval, value.role)
    elif isinstance(value, LoadBalancer | Listener | Pool):
        at = (*at[:-1], value.name)
    changes: dict[str, Any] = {}
    for field in fields(value):
        old, inside = getattr(value, field.name), (*at, field.name)
        if field.name in _PARAMETER_FIELDS and isinstance(old, Mapping):
            changes[field.name] = {
                name: text if name == CHECK_LEVEL else rewrite((*inside, name), text)
                for name, text in old.items()
            }
        elif field.name in _COMMAND_FIELDS and old:
            changes[field.name] = rewrite(inside, old)
        elif (new := _mapped(old, inside, rewrite)) is not old:
            changes[field.name] = new
    return replace(value, **changes) if changes else value


def hide_values(
    old: Configuration, new: Configuration
) -> tuple[Configuration, Configuration]:
    """Replace all parameter values so that a diff shows only which ones differ."""
    before = parameters(old)

    def placeholder(at: Location, value: str) -> str:
        return HIDDEN if before.get(at, value) == value else CHANGED

    return map_parameters(old, lambda _at, _: HIDDEN), map_parameters(new, placeholder)
