"""Convert primitives, groups, clones and bundles into CIB resources (INP-40..70)."""

from collections.abc import Iterator

from clusterd.model.agent import AgentName
from clusterd.model.cib import (
    Block,
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
)
from clusterd.model.resource import Bundle, Clone, Group, Primitive, Resource
from clusterd.policy.live.notation import Pair, boolean
from clusterd.policy.to_cib.blocks import blocks
from clusterd.policy.to_cib.meta import meta_blocks
from clusterd.policy.to_cib.operations import operations

CLASSES = {"fence": "stonith"}
"""Agent standards whose Pacemaker class has a different name."""


def agent_class(agent: AgentName) -> str:
    """Return the class of an agent."""
    return CLASSES.get(agent.standard, agent.standard)


def resource(config: Resource) -> CibResource:
    """Convert a resource of any kind."""
    match config:
        case Primitive():
            return primitive(config)
        case Group():
            return group(config)
        case Clone():
            return clone(config)
        case Bundle():
            return bundle(config)


def primitive(config: Primitive) -> CibPrimitive:
    """Convert a primitive."""
    name = config.name
    return CibPrimitive(
        id=name,
        standard=agent_class(config.agent),
        provider=config.agent.provider,
        type=config.agent.type,
        params=param_blocks(config),
        meta=meta_blocks(f"{name}-meta_attributes", config.meta, config.rules),
        utilization=blocks(
            f"{name}-utilization",
            config.utilization.items(),
            ((each.when, each.utilization) for each in config.rules),
        ),
        operations=operations(config),
    )


def group(config: Group) -> CibGroup:
    """Convert a group, omitting options that have Pacemaker's default."""
    name = config.name
    own = [
        (word, boolean(flag))
        for word, flag in (
            ("ordered", config.ordered),
            ("collocated", config.collocated),
        )
        if not flag
    ]
    return CibGroup(
        id=name,
        params=param_blocks(config),
        meta=meta_blocks(f"{name}-meta_attributes", config.meta, config.rules, own),
        members=tuple(primitive(each) for each in config.members),
    )


def clone(config: Clone) -> CibClone:
    """Convert a clone, omitting options that have Pacemaker's default."""
    name = config.name
    child = config.child
    return CibClone(
        id=name,
        params=param_blocks(config),
        meta=meta_blocks(
            f"{name}-meta_attributes", config.meta, config.rules, _clone_options(config)
        ),
        child=primitive(child) if isinstance(child, Primitive) else group(child),
    )


def _clone_options(clone: Clone) -> Iterator[Pair]:
    for word, flag in (
        ("interleave", clone.interleave),
        ("ordered", clone.ordered),
        ("notify", clone.notify),
        ("promotable", clone.promotable),
    ):
        if flag:
            yield word, "true"
    if clone.globally_unique is not None:
        yield "globally-unique", boolean(clone.globally_unique)
    if clone.maximum_per_node != 1:
        yield "clone-node-max", str(clone.maximum_per_node)
    for word, number in (
        ("clone-max", clone.maximum),
        ("clone-min", clone.minimum),
        ("promoted-max", clone.promoted_maximum),
        ("promoted-node-max", clone.promoted_maximum_per_node),
    ):
        if number is not None:
            yield word, str(number)


def bundle(config: Bundle) -> CibBundle:
    """Convert a bundle."""
    name = config.name
    return CibBundle(
        id=name,
        params=param_blocks(config),
        meta=meta_blocks(f"{name}-meta_attributes", config.meta, config.rules),
        engine=config.engine,
        container=dict(_container(config)),
        network=config.network,
        ports=config.ports,
        storage=config.storage,
        child=None if config.child is None else primitive(config.child),
    )


def _container(bundle: Bundle) -> Iterator[Pair]:
    yield "image", bundle.image
    for word, number in (
        ("replicas", bundle.replicas),
        ("replicas-per-host", bundle.replicas_per_host),
        ("promoted-max", bundle.promoted_maximum),
    ):
        if number is not None:
            yield word, str(number)
    yield from bundle.container.items()


def param_blocks(config: Resource) -> tuple[Block, ...]:
    """Return a resource's instance attributes, which children inherit (INP-85)."""
    return blocks(
        f"{config.name}-instance_attributes",
        config.params.items(),
        ((each.when, each.params) for each in config.rules),
    )
