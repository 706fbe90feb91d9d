"""Select the resources that a node manages by itself while it hears no other node.

These are the resources with `on-doubt: start`, and the plain clones beside them, such
as checks and proxies. See docs/decisions/node-isolated-start.md.
"""

from collections.abc import Iterator

from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import lease_loss_policies, release_setting
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import ResourceName
from clusterd.model.release_class import declared_release
from clusterd.model.resource import (
    Bundle,
    Clone,
    OnDoubt,
    Primitive,
    Release,
    Resource,
    primitives_of,
)
from clusterd.model.resource_relations import relations_of


@IdentityCache
def started_without_quorum(configuration: Configuration) -> frozenset[ResourceName]:
    """Return the single-instance primitives with `on-doubt: start`."""
    policies = lease_loss_policies(configuration).items()
    return frozenset(
        name for name, each in policies if each and each.on_doubt is OnDoubt.START
    )


def starts_all_without_quorum(configuration: Configuration) -> bool:
    """Tell whether there are single-instance primitives, and all have that setting."""
    exclusive = {name for name, e in lease_loss_policies(configuration).items() if e}
    return bool(exclusive) and exclusive == started_without_quorum(configuration)


@IdentityCache
def isolation_scope(configuration: Configuration) -> tuple[Resource, ...]:
    """Return the top-level resources that an isolated node manages; usually none."""
    if not started_without_quorum(configuration):
        return ()
    eligible = _eligible(configuration)
    required = relations_of(configuration).required
    return tuple(e for e in configuration.resources if required(e.name) <= eligible)


def isolation_faults(configuration: Configuration) -> Iterator[tuple[Resource, str]]:
    """Yield each resource that cannot have its `on-doubt: start`, with the reason."""
    marked = started_without_quorum(configuration)
    if not marked:
        return
    eligible = _eligible(configuration)
    for top in configuration.resources:
        parts = list(primitives_of(top))
        if not any(each.name in marked for each in parts):
            continue
        unsafe = [e.name for e in parts if _needs_fencing(configuration, e)]
        others = [each.name for each in parts if each.name not in marked]
        others += sorted(relations_of(configuration).required(top.name) - eligible)
        if isinstance(top, Clone) and top.promotable:
            yield top, "it is promotable, and two primaries would lose data"
        elif unsafe:
            yield top, f"`{unsafe[0]}` has class `fence`: two holders can corrupt data"
        elif others:
            yield top, f"it depends on `{others[0]}`, which needs quorum to start"


def _eligible(configuration: Configuration) -> set[ResourceName]:
    marked = started_without_quorum(configuration)
    policies = lease_loss_policies(configuration)

    def is_eligible(top: Resource, each: Primitive) -> bool:
        if each.agent.is_fence or _needs_fencing(configuration, each):
            return False
        if policies[each.name] is not None:
            return each.name in marked
        return (each.meta.on_doubt or top.meta.on_doubt) in (None, OnDoubt.START)

    return {
        top.name
        for top in configuration.resources
        if not isinstance(top, Bundle)
        and not (isinstance(top, Clone) and top.promotable)
        and all(is_eligible(top, each) for each in primitives_of(top))
    }


def _needs_fencing(configuration: Configuration, primitive: Primitive) -> bool:
    configured, _ = release_setting(configuration, primitive.name)
    return Release.FENCE in (configured, declared_release(primitive))
