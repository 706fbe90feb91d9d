"""Convert a `Configuration` into an equivalent CIB, for round-trip tests of the import.

Unlike `policy.live.cib`, this adds no setting of its own and drops none.
"""

from collections.abc import Iterable, Iterator

from clusterd.model.cib import (
    Block,
    Cib,
    CibBundle,
    CibClone,
    CibGroup,
    CibNode,
    CibPrimitive,
    CibResource,
    Op,
)
from clusterd.model.configuration import Configuration, NodeSettings
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    OperationSpec,
    Primitive,
    Resource,
    Ruled,
)
from clusterd.policy.live.cib_configuration import param_blocks, tags
from clusterd.policy.live.cib_constraints import constraint
from clusterd.policy.live.cib_operations import op_attributes
from clusterd.policy.live.cib_options import meta_pairs, property_pairs
from clusterd.policy.live.notation import Pair, blocks, boolean, score


def configuration_to_cib(configuration: Configuration) -> Cib:
    """Return the equivalent CIB, without adding or dropping any setting."""
    return Cib(
        options=options(configuration),
        nodes=tuple(node(each) for each in configuration.nodes),
        resources=tuple(resource(each) for each in configuration.resources),
        constraints=tuple(constraint(each) for each in configuration.constraints),
        rsc_defaults=resource_defaults(configuration),
        op_defaults=operation_defaults(configuration),
        tags=tags(configuration),
    )


def resource_defaults(configuration: Configuration) -> tuple[Block, ...]:
    """Return the `rsc_defaults` section."""
    return meta_blocks(
        "rsc-options",
        configuration.resource_defaults,
        configuration.resource_default_rules,
    )


def operation_defaults(configuration: Configuration) -> tuple[Block, ...]:
    """Return the `op_defaults` section."""
    defaults = configuration.operation_defaults
    return blocks(
        "op-options",
        defaults.meta.items(),
        ((each.when, each.meta) for each in defaults.rules),
    )


def options(configuration: Configuration) -> tuple[Block, ...]:
    """Return the cluster's options."""
    properties = configuration.properties
    pairs = [("cluster-name", configuration.cluster_name), *property_pairs(properties)]
    choices = ((each.when, each.meta) for each in properties.rules)
    return blocks("cluster-options", pairs, choices)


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
        standard=config.agent.pacemaker_class,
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


def meta_blocks(
    identity: str, meta: Meta, rules: Iterable[Ruled] = (), own: Iterable[Pair] = ()
) -> tuple[Block, ...]:
    """Return the meta-attribute sets; `own` wins over `meta` (INP-17)."""
    choices = ((each.when, each.meta) for each in rules)
    return blocks(identity, [*own, *meta_pairs(meta)], choices)


def operations(primitive: Primitive) -> tuple[Op, ...]:
    """Return the operations as configured."""
    return tuple(
        _op(f"{primitive.name}-{spec.name}-{number}", spec)
        for number, spec in enumerate(primitive.operations)
    )


def _op(identity: str, spec: OperationSpec) -> Op:
    return Op(
        id=identity,
        attributes=dict(op_attributes(spec, spec.on_fail)),
        meta=blocks(
            f"{identity}-meta",
            spec.meta.items(),
            ((each.when, each.meta) for each in spec.rules),
        ),
        params=blocks(
            f"{identity}-params",
            spec.params.items(),
            ((each.when, each.params) for each in spec.rules),
        ),
    )
