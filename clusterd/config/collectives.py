"""Read the `groups`, `clones` and `bundles` sections (collective resources)."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from clusterd.config.bundles import read_bundle
from clusterd.config.diagnostic import Code, Span
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Path
from clusterd.config.resources import read_meta
from clusterd.config.rules import read_rules
from clusterd.config.schema_bundles import BUNDLE
from clusterd.config.schema_load_balancers import SECTION as LOAD_BALANCERS
from clusterd.config.schema_resources import CLONE, GROUP
from clusterd.config.schema_rules import COLLECTIVE_RULE
from clusterd.config.symbols import SymbolTable
from clusterd.config.yaml_tree import Node, Scalar, kind_of
from clusterd.model.names import ResourceName
from clusterd.model.resource import (
    Bundle,
    Clone,
    Group,
    Primitive,
    Resource,
    primitives_of,
)


@dataclass(slots=True)
class CollectiveReader:
    """Builds groups, clones and bundles; each resource has at most one parent."""

    root: MappingReader
    symbols: SymbolTable
    primitives: Mapping[ResourceName, Primitive]
    groups: dict[ResourceName, Group] = field(default_factory=dict)
    clones: dict[ResourceName, Clone] = field(default_factory=dict)
    bundles: dict[ResourceName, Bundle] = field(default_factory=dict)
    _owner: dict[ResourceName, ResourceName] = field(default_factory=dict)

    def read(self) -> tuple[Resource, ...]:
        """Return the top-level resources in placement order.

        A collective resource takes the position of its first primitive in `resources`,
        so that section alone determines the order.
        """
        for name, node, path in self.root.children("groups"):
            self._group(ResourceName(name.text), node, path)
        for name, node, path in self.root.children("clones"):
            self._clone(ResourceName(name.text), node, path)
        for name, node, path in self.root.children("bundles"):
            self._bundle(ResourceName(name.text), node, path)
        tops = [*self._standalone(self.primitives), *self._standalone(self.groups)]
        tops += [*self.clones.values(), *self.bundles.values()]
        places = {name: place for place, name in enumerate(self.primitives)}
        return tuple(sorted(tops, key=lambda each: _sort_key(each, places)))

    def _standalone(
        self, resources: Mapping[ResourceName, Primitive] | Mapping[ResourceName, Group]
    ) -> list[Resource]:
        return [each for name, each in resources.items() if name not in self._owner]

    def _group(self, name: ResourceName, node: Node, path: Path) -> None:
        entry = MappingReader(node, GROUP, path, self.root.report)
        members = [
            each
            for item, where in entry.items("members")
            if (each := self._member(name, item, where)) is not None
        ]
        group = Group(
            name=name,
            members=tuple(members),
            meta=read_meta(entry),
            ordered=entry.flag("ordered"),
            collocated=entry.flag("collocated"),
            params=entry.texts("params"),
            rules=read_rules(entry, COLLECTIVE_RULE),
        )
        if members:
            self.groups[name] = group
        elif entry.has("members") and next(entry.items("members"), None) is None:
            text = "a group needs at least one member"
            entry.report.error(Code.BAD_VALUE, text, entry.key_span("members"))

    def _member(self, group: ResourceName, item: Node, path: Path) -> Primitive | None:
        report = self.root.report
        if not isinstance(item, Scalar) or item.is_null:
            report.error(
                Code.BAD_VALUE,
                f"a group member must be a resource name, not {kind_of(item)}",
                item.span,
            )
            return None
        name = ResourceName(item.text)
        section = self.symbols.sections.get(name)
        if section is None:
            report.unknown_name(
                Code.UNKNOWN_RESOURCE,
                f"unknown resource `{name}`",
                item.span,
                name=name,
                known=[k for k, v in self.symbols.sections.items() if v == "resources"],
            )
            return None
        if self._refuse_generated(name, item.span):
            return None
        if section != "resources":
            report.error(
                Code.WRONG_KIND,
                f"`{name}` is a {section.rstrip('s')}; group members must be primitive"
                " resources",
                item.span,
                f"replace `{name}` with the primitive resources that it contains",
            )
            return None
        if not self._claim(name, group, path):
            return None
        return self.primitives.get(name)

    def _clone(self, name: ResourceName, node: Node, path: Path) -> None:
        entry = MappingReader(node, CLONE, path, self.root.report)
        child = self._clone_child(name, entry)
        placeholder = Group(name=name, members=())
        clone = Clone(
            name=name,
            child=child or placeholder,
            meta=read_meta(entry),
            maximum=entry.maybe_integer("max"),
            maximum_per_node=entry.integer("max-per-node"),
            interleave=entry.flag("interleave"),
            ordered=entry.flag("ordered"),
            notify=entry.flag("notify"),
            minimum=entry.maybe_integer("min"),
            globally_unique=entry.maybe_flag("globally-unique"),
            promotable=entry.flag("promotable"),
            promoted_maximum=entry.maybe_integer("promoted-max"),
            promoted_maximum_per_node=entry.maybe_integer("promoted-max-per-node"),
            params=entry.texts("params"),
            rules=read_rules(entry, COLLECTIVE_RULE),
            synchronous_replicas=entry.maybe_integer("synchronous-replicas"),
            rejoin_command=entry.text("rejoin-command"),
            rejoin_if=entry.text("rejoin-if"),
            rejoin_timeout=entry.maybe_duration("rejoin-timeout"),
        )
        for key, needed in _unmet_requirements(clone) if child else ():
            text = f"`{key}` needs {needed}"
            entry.report.error(Code.BAD_VALUE, text, entry.key_span(key))
        if child is not None:
            self.clones[name] = clone

    def _bundle(self, name: ResourceName, node: Node, path: Path) -> None:
        entry = MappingReader(node, BUNDLE, path, self.root.report)
        child = self._claim_child(
            name,
            entry,
            ("resources",),
            "; a bundle can only contain a primitive resource",
            "use a resource that is defined under `resources`",
        )
        primitive = self.primitives.get(child) if child else None
        self.bundles[name] = read_bundle(name, entry, primitive)

    def _clone_child(
        self, clone: ResourceName, entry: MappingReader
    ) -> Primitive | Group | None:
        hint = "set `resource` to a primitive resource or a group"
        allowed = ("resources", "groups")
        name = self._claim_child(clone, entry, allowed, " and cannot be cloned", hint)
        if name is None:
            return None
        self.symbols.clone_of[name] = clone
        group = self.groups.get(name)
        for each in group.members if group else ():
            self.symbols.clone_of[each.name] = clone
        return group or self.primitives.get(name)

    def _claim_child(
        self,
        owner: ResourceName,
        entry: MappingReader,
        allowed: tuple[str, ...],
        problem: str,
        hint: str,
    ) -> ResourceName | None:
        """Resolve `resource`; report `problem` if its section is not `allowed`."""
        text = entry.reference("resource")
        if text is None:
            return None
        name = ResourceName(text)
        section = self.symbols.sections.get(name)
        if section is None:
            self.symbols.unknown_resource(name, entry, "resource")
        elif self._refuse_generated(name, entry.value_span("resource")):
            return None
        elif section not in allowed:
            text = f"`{name}` is a {section[:-1]}{problem}"
            entry.report.error(
                Code.WRONG_KIND, text, entry.value_span("resource"), hint
            )
        elif self._claim(name, owner, (*entry.path, "resource")):
            return name
        return None

    def _refuse_generated(self, name: ResourceName, at: Span) -> bool:
        if self.symbols.sections[name] != LOAD_BALANCERS:
            return False
        self.root.report.error(
            Code.CLAIMED_TWICE,
            f"`{name}` belongs to a load balancer and cannot be in a group, clone or"
            " bundle",
            at,
            "use constraints instead, or define the virtual IP under `resources` and"
            " put its name in the load balancer's `address` key",
        )
        return True

    def _claim(self, name: ResourceName, owner: ResourceName, path: Path) -> bool:
        other = self._owner.get(name)
        if other is not None:
            again = f"is listed twice in `{owner}`"
            self.root.report.error(
                Code.CLAIMED_TWICE,
                f"`{name}` {again if other == owner else f'is already in `{other}`'}",
                self.root.report.span_of(*path),
                "a resource can belong to only one group, clone or bundle",
            )
            return False
        self._owner[name] = owner
        return True


def _unmet_requirements(clone: Clone) -> Iterator[tuple[str, str]]:
    """Yield each key about replicas that cannot take effect, with what it needs."""
    lack = _replication_requirement(clone)
    if (count := clone.synchronous_replicas) is not None:
        if lack:
            yield "synchronous-replicas", lack
        elif clone.maximum is not None and 0 < clone.maximum <= count:
            text = f"at least {count + 1} instances, but `max` is {clone.maximum}"
            yield "synchronous-replicas", text
    commands = {"rejoin-command": clone.rejoin_command, "rejoin-if": clone.rejoin_if}
    for key, command in commands.items():
        if command is not None and not command.strip():
            yield key, "a command"
    if clone.rejoin_command is None:
        others = {"rejoin-if": clone.rejoin_if, "rejoin-timeout": clone.rejoin_timeout}
        yield from ((k, "`rejoin-command`") for k, e in others.items() if e is not None)
    elif lack:
        yield "rejoin-command", lack
    elif clone.maximum == 1:
        yield "rejoin-command", "at least 2 instances, but `max` is 1"
    elif isinstance(clone.child, Group):
        yield "rejoin-command", "a clone of a single resource, not of a group"


def _replication_requirement(clone: Clone) -> str:
    """Return what the clone lacks to have one primary and replicas, or nothing."""
    if not clone.promotable:
        return "`promotable: true`"
    if clone.promoted_maximum not in (None, 1):
        return "a single primary (`promoted-max: 1`)"
    if clone.globally_unique or clone.lacks_named_instances:
        return "a clone that is not globally unique"
    return ""


def _sort_key(
    resource: Resource, places: Mapping[ResourceName, int]
) -> tuple[int, bool]:
    """Return the position of the first primitive; an empty bundle sorts before it."""
    if isinstance(resource, Bundle) and resource.child is None:
        return resource.place, False
    return min(places[each.name] for each in primitives_of(resource)), True
