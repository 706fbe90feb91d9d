"""Hide agent parameter values in parsed configurations and in configuration text.

The private fields of a load balancer (`model.private_fields`) count as secret
parameters.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import fields, is_dataclass, replace
from typing import Any, TypeAlias, cast

import yaml

from clusterd.config.agent_defaults import CHECK_LEVEL
from clusterd.config.schema_load_balancers import SECTION as LOAD_BALANCERS
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import Listener, LoadBalancer, Pool
from clusterd.model.private_fields import Keys, is_private_stored, is_private_written
from clusterd.model.resource import Bundle, Clone, Group, OperationSpec, Primitive
from clusterd.model.secrets import HIDDEN

PARAMETER_KEYS = ("params", "container")
"""Fields and YAML keys whose values are passed to an agent or a container engine."""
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
        if field.name in PARAMETER_KEYS and isinstance(old, Mapping):
            changes[field.name] = {
                name: text if name == CHECK_LEVEL else rewrite((*inside, name), text)
                for name, text in old.items()
            }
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


class ConfigurationText:
    """The YAML text of a configuration, parsed without the schema.

    Old versions need not be valid any more. Text that is not YAML renders as `***`.
    """

    def __init__(self, text: str) -> None:
        self._root: yaml.Node | None
        try:
            self._root = yaml.compose(text, Loader=yaml.SafeLoader)
        except (yaml.YAMLError, ValueError, RecursionError):
            self._root = yaml.ScalarNode("tag:yaml.org,2002:str", HIDDEN)

    def parameters(self) -> Iterator[tuple[str, str, str]]:
        """Yield agent, name and value; the agent is empty for a group or clone."""
        for agent, name, node in _parameter_nodes(self._root, "", set()):
            yield agent, name, node.value
            if name == PRIVATE_FIELD:  # `NAME: VALUE` is stored in two parts.
                yield agent, name, re.split("[:=]", node.value, maxsplit=1)[-1].strip()

    def redact(self, is_hidden: Callable[[str, str], bool]) -> str:
        """Hide the parameters chosen by name and value, and return the new text.

        Comments are dropped, because they may hold former passwords.
        """
        if self._root is None:
            return ""
        for _, name, node in _parameter_nodes(self._root, "", set()):
            if is_hidden(name, node.value):
                node.tag, node.value, node.style = "tag:yaml.org,2002:str", HIDDEN, None
        # No folding: a secret that is searched for later must stay on one line.
        text: str = yaml.serialize(self._root, allow_unicode=True, width=1 << 20)
        return text


def _parameter_nodes(
    node: yaml.Node | None, agent: str, parents: set[int]
) -> Iterator[tuple[str, str, yaml.ScalarNode]]:
    if not isinstance(node, yaml.CollectionNode) or id(node) in parents:
        return
    parents = parents | {id(node)}
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _parameter_nodes(item, agent, parents)
        return
    for key, value in node.value:
        if key.value == "agent" and isinstance(value, yaml.ScalarNode):
            agent = value.value
    for key, value in node.value:
        if key.value in PARAMETER_KEYS and isinstance(value, yaml.MappingNode):
            for name, text in value.value:
                if isinstance(text, yaml.ScalarNode):
                    yield agent, str(name.value), text
        if key.value == LOAD_BALANCERS and len(parents) == 1:
            yield from _private_nodes(value, (), parents)
        yield from _parameter_nodes(value, agent, parents)


def _private_nodes(
    node: yaml.Node, keys: Keys, parents: set[int]
) -> Iterator[tuple[str, str, yaml.ScalarNode]]:
    """Yield the private fields of load balancers; `keys` lead to `node`."""
    if id(node) in parents:
        return
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _private_nodes(item, keys, parents | {id(node)})
    elif isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            inside = keys if key.value == "<<" else (*keys, str(key.value))
            yield from _private_nodes(value, inside, parents | {id(node)})
    elif isinstance(node, yaml.ScalarNode) and is_private_written(keys):
        yield "", PRIVATE_FIELD, node
