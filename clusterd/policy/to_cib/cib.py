"""Convert a whole `Configuration` into a CIB without a status section."""

from clusterd.model.cib import Block, Cib, Tag
from clusterd.model.configuration import Configuration
from clusterd.policy.to_cib.blocks import blocks
from clusterd.policy.to_cib.constraints import constraint
from clusterd.policy.to_cib.meta import meta_blocks
from clusterd.policy.to_cib.options import node, options
from clusterd.policy.to_cib.resources import resource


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


def tags(configuration: Configuration) -> tuple[Tag, ...]:
    """Return the `tags` section."""
    return tuple(Tag(id=each.name, members=each.members) for each in configuration.tags)
