"""Compute the ordered list of changes between two configurations."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from functools import partial

from clusterd.config.bundles import ports_tree, storage_tree
from clusterd.config.emitter import Block, Items, Tree, inline
from clusterd.config.field_text import (
    Pairs,
    constraint_text,
    constraint_trees,
    extra_params,
    fields_text,
    operation_text,
)
from clusterd.config.load_balancers.expansion import without_generated
from clusterd.config.load_balancers.trees import (
    api_entries,
    balancer_entries,
    listener_entries,
    member_label,
    member_options,
    pool_entries,
)
from clusterd.config.rules import rules_tree
from clusterd.config.schema import NODE
from clusterd.config.schema_bundles import BUNDLE
from clusterd.config.schema_properties import PROPERTIES
from clusterd.config.schema_resources import CLONE, DEFAULTS, GROUP, META
from clusterd.config.values import duration_text
from clusterd.model.configuration import Configuration, FencingLevel, NodeSettings
from clusterd.model.constraint import Constraint
from clusterd.model.load_balancer import Listener, LoadBalancer, Pool
from clusterd.model.names import ResourceName
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Meta,
    Primitive,
    Resource,
    Ruled,
    primitives_of,
)


class ChangeKind(Enum):
    """Whether an object or field was added, changed or removed."""

    ADDED = "added"
    CHANGED = "changed"
    REMOVED = "removed"


SIGNS = {ChangeKind.ADDED: "+", ChangeKind.CHANGED: "~", ChangeKind.REMOVED: "-"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """One change. If `field` is None, a whole object was added or removed.

    `subject` is the object type, such as `node`, `resource` or `constraint`. `before`
    and `after` are YAML text, or None if unset.
    """

    kind: ChangeKind
    subject: str
    name: str
    field: str | None = None
    before: str | None = None
    after: str | None = None

    def render(self) -> str:
        """Return one line, such as `~ resource vip  params.ip 1.1.1.1 → 2.2.2.2`."""
        line = f"{SIGNS[self.kind]} {self.subject} {self.name}".rstrip()
        if self.field is None:
            words = self.after if self.before is None else self.before
            return f"{line}  {words}" if words else line
        before = "(not set)" if self.before is None else self.before
        after = "(not set)" if self.after is None else self.after
        return f"{line}  {self.field} {before} → {after}"


@dataclass(frozen=True, slots=True)
class _Object:
    """A configuration object flattened for comparison."""

    subject: str
    name: str
    summary: str
    fields: Mapping[str, str]


def diff(old: Configuration, new: Configuration) -> tuple[Change, ...]:
    """Return the changes from `old` to `new`; empty if they are equal.

    Changes are in file order (cluster, nodes, resources, groups, clones, constraints),
    with removals last within each type. A load balancer is shown as it is written, not
    as the resources that it expands to.
    """
    balancers = (list(_balancer_objects(old, new)), list(_balancer_objects(new, old)))
    old, new = without_generated(old), without_generated(new)
    # Skip unchanged resources; flattening them dominates the cost.
    known = {each.name: each for each in old.resources}
    same = {each.name for each in new.resources if known.get(each.name) == each}
    before = {(e.subject, e.name): e for e in (*_objects(old, same), *balancers[0])}
    after = {(e.subject, e.name): e for e in (*_objects(new, same), *balancers[1])}
    keys = sorted(dict.fromkeys([*after, *before]), key=lambda key: _RANK[key[0]])
    changes: list[Change] = []
    for key in keys:
        changes += _compare(before.get(key), after.get(key))
    return (*changes, *_reordered(old, new))


_RANK = {
    subject: rank
    for rank, subject in enumerate(
        (
            *("cluster", "defaults", "operation defaults", "node", "resource"),
            *(
                "group",
                "clone",
                "bundle",
                "load balancer",
                "listener",
                "pool",
                "member",
            ),
            *("load balancer API", "constraint", "tag", "fencing level"),
        )
    )
}


def _compare(old: _Object | None, new: _Object | None) -> Iterator[Change]:
    either = old or new
    assert either is not None
    change = partial(Change, subject=either.subject, name=either.name)
    if old is None:
        yield change(kind=ChangeKind.ADDED, after=either.summary)
    elif new is None:
        yield change(kind=ChangeKind.REMOVED, before=old.summary)
    else:
        for field in dict.fromkeys([*new.fields, *old.fields]):
            was, now = old.fields.get(field), new.fields.get(field)
            if was != now:
                yield change(
                    kind=ChangeKind.CHANGED, field=field, before=was, after=now
                )


def _reordered(old: Configuration, new: Configuration) -> Iterator[Change]:
    """Yield a change for each list whose common members were reordered.

    The order matters: earlier resources are placed first.
    """
    for subject, before, after in (
        ("nodes", _names(old.nodes), _names(new.nodes)),
        ("resources", _names(old.resources), _names(new.resources)),
        ("constraints", _names(old.constraints), _names(new.constraints)),
        *_balancer_orders(old, new),
    ):
        common = set(before) & set(after)
        kept = [name for name in before if name in common]
        now = [name for name in after if name in common]
        if kept != now:
            yield Change(
                kind=ChangeKind.CHANGED,
                subject="cluster",
                name="",
                field=f"order of {subject}",
                before=", ".join(kept),
                after=", ".join(now),
            )


def _balancer_orders(
    old: Configuration, new: Configuration
) -> Iterator[tuple[str, list[str], list[str]]]:
    def lists(configuration: Configuration) -> Iterator[tuple[str, list[str]]]:
        yield "load balancers", _names(configuration.load_balancers)
        for each in configuration.load_balancers:
            yield f"listeners of {each.name}", _names(each.listeners)
            yield f"pools of {each.name}", _names(each.pools)
            for pool in each.pools:
                labels = [member_label(member) for member in pool.members]
                yield f"members of {each.name}/{pool.name}", labels

    before = dict(lists(old))
    for subject, after in lists(new):
        yield subject, before.get(subject, []), after


def _names(
    objects: Sequence[
        NodeSettings | Resource | Constraint | LoadBalancer | Listener | Pool
    ],
) -> list[str]:
    return [str(each.name) for each in objects]


def _objects(
    configuration: Configuration, but: Collection[ResourceName]
) -> Iterator[_Object]:
    cluster = {"name": configuration.cluster_name}
    cluster |= _prefixed(
        "properties", fields_text(PROPERTIES, configuration.properties)
    )
    cluster |= _prefixed("properties.extra", configuration.properties.extra)
    cluster |= _rules(configuration.properties.rules, options=True)
    yield _Object("cluster", "", "", cluster)
    defaults = dict(fields_text(DEFAULTS, configuration.resource_defaults))
    defaults |= _prefixed("extra", configuration.resource_defaults.extra)
    defaults |= _rules(configuration.resource_default_rules)
    yield _Object("defaults", "", "", defaults)
    operations = _prefixed("meta", configuration.operation_defaults.meta)
    operations |= _rules(configuration.operation_defaults.rules)
    yield _Object("operation defaults", "", "", operations)
    settings = _flattened(api_entries(configuration.api_settings))
    yield _Object("load balancer API", "", "", settings)
    for node in configuration.nodes:
        fields = dict(fields_text(NODE, node))
        fields |= _prefixed("attributes", node.attributes)
        fields |= _prefixed("utilization", node.utilization)
        fields |= _rules(node.rules)
        yield _Object("node", node.name, "", fields)
    for resource in configuration.resources:
        if resource.name not in but:
            yield from _resource_objects(resource)
    for each in configuration.constraints:
        trees = [(key, inline(tree)) for key, tree in constraint_trees(each)]
        pairs = [*constraint_text(each), *trees]
        summary = " ".join(f"{key} {value}" for key, value in pairs)
        kind = {"kind of constraint": type(each).__name__.lower()}
        yield _Object("constraint", each.name, summary, kind | dict(pairs))
    for tag in configuration.tags:
        members = ", ".join(tag.members)
        yield _Object("tag", tag.name, f"of {members}", {"members": members})
    for level in configuration.fencing_levels:
        devices = ", ".join(level.devices)
        name = f"{level.level} of {_target(level)}"
        yield _Object("fencing level", name, devices, {"devices": devices})


def _balancer_objects(
    configuration: Configuration, other: Configuration
) -> Iterator[_Object]:
    """Yield the parts of the load balancers; `other` is the other side of the diff."""
    for balancer in configuration.load_balancers:
        fields = _flattened(balancer_entries(configuration, balancer))
        yield _Object("load balancer", balancer.name, _summary(fields), fields)
        for listener in balancer.listeners:
            fields = _flattened(listener_entries(listener))
            name = f"{balancer.name}/{listener.name}"
            yield _Object("listener", name, _summary(fields), fields)
        for pool in balancer.pools:
            fields = _flattened(pool_entries(pool))
            name = f"{balancer.name}/{pool.name}"
            yield _Object("pool", name, _summary(fields), fields)
            for member in pool.members:
                fields = dict(member_options(member))
                label = f"{name}/{member_label(member)}"
                yield _Object("member", label, _summary(fields), fields)
    # New agent metadata or `operation-defaults` can change generated operations.
    common = _generated_primitives(other)
    for name, each in _generated_primitives(configuration).items():
        if name in common:
            fields = _primitive(replace(each, params={}, meta=Meta()))
            yield _Object("resource", name, str(each.agent), fields)


def _generated_primitives(configuration: Configuration) -> dict[str, Primitive]:
    tops = (
        configuration.resource(name)
        for each in configuration.load_balancers
        for name in (each.name, each.proxy_clone)
    )
    return {each.name: each for top in tops if top for each in primitives_of(top)}


def _flattened(entries: Sequence[tuple[str, Tree]]) -> dict[str, str]:
    fields: dict[str, str] = {}
    for key, tree in entries:
        if isinstance(tree, Block):
            fields |= _prefixed(key, _flattened(tree.entries))
        else:
            fields[key] = inline(tree)
    return fields


def _summary(fields: Mapping[str, str]) -> str:
    return " ".join(f"{key} {value}" for key, value in fields.items())


def _target(level: FencingLevel) -> str:
    if level.attribute is not None:
        return f"{level.attribute}={level.value}"
    return level.node or f"pattern {level.pattern}"


def _resource_objects(resource: Resource) -> Iterator[_Object]:
    match resource:
        case Primitive():
            yield _Object(
                "resource", resource.name, str(resource.agent), _primitive(resource)
            )
        case Group(members=members):
            names = ", ".join(each.name for each in members)
            fields = {"members": names} | dict(fields_text(GROUP, resource))
            fields |= _collective(resource)
            yield _Object("group", resource.name, f"of {names}", fields)
            for each in members:
                yield from _resource_objects(each)
        case Clone(child=child, copies=copies):
            fields = {"resource": str(child.name)} | dict(fields_text(CLONE, resource))
            yield _Object(
                "clone",
                resource.name,
                f"of {child.name}",
                fields | _collective(resource),
            )
            for part in copies or (child,):
                yield from _resource_objects(part)
        case Bundle(child=child):
            yield _Object("bundle", resource.name, resource.image, _bundle(resource))
            if child is not None:
                yield from _resource_objects(child)


def _collective(resource: Group | Clone | Bundle) -> dict[str, str]:
    fields = _prefixed("params", resource.params)
    return fields | _meta(resource.meta) | _rules(resource.rules)


def _bundle(bundle: Bundle) -> dict[str, str]:
    fields = dict(fields_text(BUNDLE, bundle))
    if bundle.child is not None:
        fields["resource"] = bundle.child.name
    fields |= _prefixed("container", bundle.container)
    if bundle.network is not None:
        fields["network"] = "present"
        fields |= _prefixed("network", bundle.network)
    fields |= _listed("ports", ports_tree(bundle))
    fields |= _listed("storage", storage_tree(bundle))
    return fields | _collective(bundle)


def _listed(key: str, items: Items) -> dict[str, str]:
    return {key: inline(items)} if items.items else {}


def _rules(rules: Sequence[Ruled], *, options: bool = False) -> dict[str, str]:
    return _listed("rules", rules_tree(rules, options=options))


def _primitive(primitive: Primitive) -> dict[str, str]:
    fields = {"agent": str(primitive.agent)}
    fields |= _prefixed("params", primitive.params)
    fields |= _prefixed("utilization", primitive.utilization)
    fields |= _rules(primitive.rules)
    for each in primitive.operations:
        name = each.name
        if each.interval:
            role = f" {each.role.value}" if each.role else ""
            name = f"{name}[{duration_text(each.interval)}{role}]"
        pairs = [*operation_text(each), *extra_params(each)]
        fields |= _prefixed(name, pairs)
        fields |= _prefixed(f"{name}.meta", each.meta)
        fields |= _prefixed(name, _rules(each.rules))
    order = " ".join(each.name for each in primitive.operations)
    return fields | {"operations": order} | _meta(primitive.meta)


def _meta(meta: Meta) -> dict[str, str]:
    return _prefixed("meta", fields_text(META, meta)) | _prefixed(
        "meta.extra", meta.extra
    )


def _prefixed(prefix: str, pairs: Pairs | Mapping[str, str]) -> dict[str, str]:
    return {f"{prefix}.{key}": value for key, value in dict(pairs).items()}
