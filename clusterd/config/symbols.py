"""Resolve references to node, resource and tag names in the YAML configuration."""

from dataclasses import dataclass, field

from clusterd.config.cluster_nodes import DECLARED_ONLY, ClusterNodes
from clusterd.config.diagnostic import Code, Span
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Report, suggestion
from clusterd.model.names import NodeName, ResourceName, short_name

SECTIONS = ("resources", "groups", "clones", "bundles")


@dataclass(slots=True)
class SymbolTable:
    """All defined names, including those of objects whose definition has errors.

    An error in a resource is thus reported once, and not again at every constraint that
    refers to it.
    """

    nodes: list[NodeName] = field(default_factory=list)
    sections: dict[ResourceName, str] = field(default_factory=dict)
    clone_of: dict[ResourceName, ResourceName] = field(default_factory=dict)
    """The clone that contains each cloned primitive or group."""
    tags: set[str] = field(default_factory=set)
    guests: set[str] = field(default_factory=set)
    """Remote and guest nodes, which are defined by resources."""
    is_tolerant: bool = False
    cluster: ClusterNodes = DECLARED_ONLY
    _spellings: dict[str, str] = field(default_factory=dict)
    """The first spelling of each undeclared node, by its short name."""
    _warned: set[str] = field(default_factory=set)

    def members(self, entry: MappingReader, key: str) -> tuple[ResourceName, ...]:
        """Return the resources and tags in a list; report unknown names."""
        found: list[ResourceName] = []
        for number, text in enumerate(entry.names(key)):
            name = ResourceName(text)
            if name in self.sections or name in self.tags:
                found.append(name)
                continue
            entry.report.unknown_name(
                Code.UNKNOWN_RESOURCE,
                f"unknown resource `{name}`",
                entry.report.span_of(*entry.path, key, str(number)),
                name=name,
                known=self.sections,
            )
        return tuple(found)

    def resource(self, entry: MappingReader, key: str) -> ResourceName | None:
        """Resolve a field to a resource, group, clone or tag; None after an error."""
        text = entry.reference(key)
        if text is None:
            return None
        name = ResourceName(text)
        if name in self.tags and name not in self.sections:
            return name
        if name not in self.sections:
            self.unknown_resource(name, entry, key)
            return None
        clone = self.clone_of.get(name)
        if clone is not None:
            entry.report.error(
                Code.WRONG_KIND,
                f"`{name}` is part of a clone; constraints must refer to the clone",
                entry.value_span(key),
                f"write `{clone}` instead of `{name}`",
            )
            return None
        return name

    def unknown_resource(self, name: str, entry: MappingReader, key: str) -> None:
        """Report a reference to an undefined resource."""
        entry.report.unknown_name(
            Code.UNKNOWN_RESOURCE,
            f"unknown resource `{name}`",
            entry.value_span(key),
            name=name,
            known=self.sections,
        )

    def node(self, entry: MappingReader, key: str) -> NodeName | None:
        """Resolve a field to a declared node or a member; None if it is invalid."""
        text = entry.reference(key)
        if text is None:
            return None
        is_declared = text in self.nodes or text in self.guests
        if is_declared or self.is_tolerant or self._is_member(text):
            return NodeName(text)
        errors = entry.report.error_count
        self._report_unknown_node(text, entry.report, entry.value_span(key))
        return NodeName(text) if entry.report.error_count == errors else None

    def _is_member(self, text: str) -> bool:
        """Accept another case or domain, if the file uses it throughout."""
        member = self.cluster.member_for(text)
        if member is None:
            return False
        first = self._spellings.setdefault(short_name(text), text)
        if member == text:
            return first == text or self.cluster.member_for(first) == first
        is_declared = any(short_name(e) == short_name(text) for e in self.nodes)
        return first == text and not is_declared

    def _report_unknown_node(self, text: str, report: Report, at: Span) -> None:
        members = self.cluster.members
        hint = f"declare the node in the `nodes` section: `nodes: {{{text}: {{}}}}`"
        if member := self.cluster.member_for(text):
            message = f"the file has two names for member {member}"
            report.refuse_if_new(Code.UNKNOWN_NODE, message, at, f"write `{member}`")
            return
        if members is None:
            message = f"node `{text}` is not declared, so it must be a cluster member"
            hint = f"that can be checked only in the cluster; otherwise {hint}"
        elif self.cluster.was_named(text):
            message = f"node `{text}` is neither declared nor a cluster member any more"
            hint = f"remove what refers to it, or {hint}"
        else:
            if known := sorted({*self.nodes, *members}):
                hint = "" if report.is_full else suggestion(text, known) or hint
            message = f"unknown node `{text}`"
            report.refuse_if_new(Code.UNKNOWN_NODE, message, at, hint or None)
            return
        if text not in self._warned:
            self._warned.add(text)
            report.warn(Code.UNKNOWN_NODE, message, at, hint)

    def add_resource(self, name: ResourceName, section: str, report: Report) -> None:
        """Define a name, or report a duplicate."""
        other = self.sections.get(name)
        if other is None:
            self.sections[name] = section
            return
        first = report.span_of(other, name).line
        report.error(
            Code.DUPLICATE_NAME,
            f"`{name}` is already the name of a {other[:-1]} (line {first})",
            report.span_of(section, name),
            f"rename this {section[:-1]}, for example to `{name}-{section[:-1]}`",
        )
