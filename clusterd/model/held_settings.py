"""Keep a stop, a demotion or `unmanage` in force, whatever the configuration text says.

The commands for these write a setting into the text, and set a hold. A later text may
lack the setting, so `with_holds` puts it into every configuration that is stored. The
scheduler reads only that configuration; it needs the holds just to name their authors.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import TypeVar, cast

from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    Primitive,
    Resource,
    Role,
    Ruled,
    names_within,
)
from clusterd.model.status import Hold, HoldKind

R = TypeVar("R", bound=Resource)

SETTING_KINDS = (HoldKind.UNMANAGE, HoldKind.DEMOTE, HoldKind.STOP)
"""The kinds of hold that keep a setting; a later one takes precedence."""


def setting_holds(holds: Iterable[Hold]) -> list[Hold]:
    """Return the holds that keep a setting of the configuration."""
    return [each for each in holds if each.kind in SETTING_KINDS]


def setting_of(hold: Hold) -> tuple[str, ResourceName | None]:
    """Return the configuration key that a hold keeps, and its resource.

    There is at most one hold for each result.
    """
    if hold.resource is None:
        return "stop-all", None
    key = "managed" if hold.kind is HoldKind.UNMANAGE else "target-role"
    return key, hold.resource


def describe_hold(hold: Hold) -> str:
    """Return a phrase such as `stop of db` for a hold that keeps a setting."""
    return f"{hold.kind.value} of {hold.resource or 'the cluster'}"


def ending_command(hold: Hold) -> str:
    """Return the command that ends a hold that keeps a setting."""
    if hold.resource is None:
        return "clusterctl cluster start"
    verbs = {HoldKind.DEMOTE: "promote", HoldKind.UNMANAGE: "manage"}
    return f"clusterctl resource {verbs.get(hold.kind, 'start')} {hold.resource}"


def nested(resource: Resource) -> Iterator[Resource]:
    """Yield a resource and all inside it, without the named instances of a clone."""
    yield resource
    if isinstance(resource, Group):
        yield from resource.members
    elif isinstance(resource, Clone | Bundle) and resource.child is not None:
        yield from nested(resource.child)


def targets(configuration: Configuration, name: ResourceName | None) -> list[Resource]:
    """Return the resource of that name, and for a load balancer also its proxies."""
    names = [name] if name else []
    names += [e.proxy_clone for e in configuration.load_balancers if e.name == name]
    tops = filter(None, map(configuration.top_of, names))
    return [each for top in tops for each in nested(top) if each.name in names]


def covering_hold(
    configuration: Configuration,
    holds: Iterable[Hold],
    kind: HoldKind,
    name: ResourceName,
) -> Hold | None:
    """Return a hold of this kind on the cluster, on `name` or on what contains it."""
    top = configuration.top_of(name)
    if isinstance(top, Clone) and any(each.name == name for each in top.copies):
        name = top.child.name
    above = (
        {each.name for each in nested(top) if name in names_within(each)}
        if top
        else set()
    )
    above |= {e.name for e in configuration.load_balancers if e.proxy_clone in above}
    found = (
        e for e in holds if e.kind is kind and (not e.resource or e.resource in above)
    )
    return next(found, None)


def has_setting(configuration: Configuration, hold: Hold) -> bool:
    """Tell whether a configuration has the value that a hold stands for."""
    if hold.resource is None:
        return configuration.properties.stop_all
    found = targets(configuration, hold.resource)
    return bool(found) and _with_value(found[0].meta, hold.kind) == found[0].meta


def with_holds(configuration: Configuration, holds: Collection[Hold]) -> Configuration:
    """Return the configuration with the settings that these holds keep."""
    for kind in SETTING_KINDS:
        held = [each.resource for each in holds if each.kind is kind]
        if None in held:
            properties = configuration.properties
            rules = _without(properties.rules, "stop-all-resources")
            properties = replace(properties, stop_all=True, rules=rules)
            configuration = replace(configuration, properties=properties)
        if names := {e.name for name in held for e in targets(configuration, name)}:
            affected = {top.name for top in map(configuration.top_of, names) if top}
            tops = tuple(
                _held(top, kind, names) if top.name in affected else top
                for top in configuration.resources
            )
            configuration = replace(configuration, resources=tops)
    return configuration


def _held(
    resource: R, kind: HoldKind, names: set[ResourceName], *, is_inside: bool = False
) -> R:
    """Set the value on the resources in `names`, and wherever a part overrides it."""
    meta, rules = resource.meta, resource.rules
    own = meta.is_managed if kind is HoldKind.UNMANAGE else meta.target_role
    if resource.name in names or (is_inside and own is not None):
        meta = _with_value(meta, kind)
    if is_inside := is_inside or resource.name in names:
        key = "is-managed" if kind is HoldKind.UNMANAGE else "target-role"
        rules = _without(rules, key)

    def all_held(parts: tuple[Primitive, ...]) -> tuple[Primitive, ...]:
        return tuple(_held(each, kind, names, is_inside=is_inside) for each in parts)

    changed: Resource = resource
    if isinstance(changed, Group):
        changed = replace(changed, members=all_held(changed.members))
    elif isinstance(changed, Clone):
        if changed.child.name in names:
            names = names | {each.name for each in changed.copies}
        child = _held(changed.child, kind, names, is_inside=is_inside)
        changed = replace(changed, child=child, copies=all_held(changed.copies))
    elif isinstance(changed, Bundle) and changed.child is not None:
        changed = replace(changed, child=all_held((changed.child,))[0])
    return cast("R", replace(changed, meta=meta, rules=rules))


def _with_value(meta: Meta, kind: HoldKind) -> Meta:
    if kind is HoldKind.UNMANAGE:
        return replace(meta, is_managed=False)
    is_stopped = kind is HoldKind.STOP or meta.target_role is Role.STOPPED
    return replace(meta, target_role=Role.STOPPED if is_stopped else Role.UNPROMOTED)


def _without(rules: tuple[Ruled, ...], key: str) -> tuple[Ruled, ...]:
    """Remove an option from the rule-based values, which override the plain one."""
    return tuple(
        replace(each, meta={k: v for k, v in each.meta.items() if k != key})
        for each in rules
    )
