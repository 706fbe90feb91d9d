"""Reconstruct an agent's metadata from the resources that were loaded with it.

Without that, a change of another resource would take the monitors, timeouts, release
class and secret parameters from a resource whose agent has since been removed.
"""

from collections.abc import Collection, Iterator

from clusterd.config.agent_defaults import CHECK_LEVEL
from clusterd.model.agent import AgentMetadata, OperationAdvice, Parameter
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.resource import Bundle, Clone, Primitive, primitives_of


def remembered_metadata(
    stored: Configuration, described: Collection[str]
) -> dict[ResourceName, AgentMetadata]:
    """Return the metadata of each resource whose agent is not among the `described`."""
    return {
        each.name: _metadata(each)
        for each in _declared_primitives(stored)
        if str(each.agent) not in described
    }


def _declared_primitives(configuration: Configuration) -> Iterator[Primitive]:
    for top in configuration.resources:
        if not isinstance(top, Bundle):
            yield from primitives_of(top.child if isinstance(top, Clone) else top)


def _metadata(primitive: Primitive) -> AgentMetadata:
    # Of equally suitable entries the loader takes the first, so no timeout shrinks.
    operations = sorted(primitive.operations, key=lambda each: -each.timeout)
    return AgentMetadata(
        name=primitive.agent,
        parameters=tuple(_parameters(primitive)),
        operations=tuple(
            OperationAdvice(
                name=each.name,
                timeout=each.timeout,
                interval=each.interval,
                depth=_depth(each.params.get(CHECK_LEVEL, "")),
                role=each.role and each.role.value,
            )
            for each in operations
        ),
        release=primitive.declared_release,
    )


def _depth(level: str) -> int:
    return int(level) if level.isdecimal() else 0


def _parameters(primitive: Primitive) -> Iterator[Parameter]:
    """Yield a parameter for each declaration that the resource has kept."""
    for name in primitive.reloadable:
        yield Parameter(name=name, reloadable=True)
    for name in primitive.private:
        yield Parameter(name=name, private=True)
    for group in primitive.unique:
        yield from (Parameter(name=name, unique_group=group[0]) for name in group)
    if primitive.agent.is_fence and not primitive.ignores_target:
        yield Parameter(name="nodename")
