"""Resolve references to node, resource and tag names in the YAML configuration."""

from dataclasses import dataclass, field

from clusterd.config.diagnostic import Code
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Report
from clusterd.model.names import NodeName, ResourceName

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
        """Resolve a field to a node; None after an error."""
        text = entry.reference(key)
        if text is None:
            return None
        if text in self.nodes or text in self.guests or self.is_tolerant:
            return NodeName(text)
        message = f"unknown node `{text}`"
        at = entry.value_span(key)
        if self.nodes:
            entry.report.unknown_name(
                Code.UNKNOWN_NODE, message, at, name=text, known=self.nodes
            )
        else:
            hint = f"declare the node in the `nodes` section: `nodes: {{{text}: {{}}}}`"
            entry.report.error(Code.UNKNOWN_NODE, message, at, hint)
        return None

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
