"""Resolve the resource, tag and template names in CIB constraints.

Scheduler rules: INP-107.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

from clusterd.config.cib.convert_resources import is_unique
from clusterd.config.import_report import ImportReport
from clusterd.model.cib import Cib, CibClone
from clusterd.model.configuration import Tag
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Group, Resource, primitives_of


@dataclass(slots=True)
class References:
    """The names that constraints may use, and what each refers to."""

    targets: dict[str, ResourceName] = field(default_factory=dict)
    """The resource for each name; anything inside a clone maps to the clone."""
    tags: dict[str, tuple[str, ...]] = field(default_factory=dict)
    used: set[str] = field(default_factory=set)
    """Templates that constraints refer to; they are imported as tags."""
    templates: dict[str, tuple[str, ...]] = field(default_factory=dict)

    def find(self, name: str | None) -> ResourceName | None:
        """Return the name to use for `name`, or None if it is unknown."""
        if name is None:
            return None
        target = self.targets.get(name) or self.targets.get(_without_number(name))
        if target is not None:
            return target
        if name in self.templates:
            self.used.add(name)
            return ResourceName(name)
        return ResourceName(name) if name in self.tags else None

    def all_tags(self) -> tuple[Tag, ...]:
        """Return the tags, including those made from templates."""
        templates = {name: self.templates[name] for name in sorted(self.used)}
        return tuple(
            Tag(name=name, members=members)
            for name, members in {**self.tags, **templates}.items()
        )


def references_of(
    cib: Cib, kept: tuple[Resource, ...], report: ImportReport
) -> References:
    """Index the imported resources and the CIB's tags and templates."""
    found = References()
    unique = {
        each.id
        for each in cib.resources
        if isinstance(each, CibClone) and is_unique(each)
    }
    for each in kept:
        for name, target in _names(each, is_hidden=each.name in unique):
            found.targets[name] = target
    for tag in cib.tags:
        if tag.id not in found.targets:
            found.tags[tag.id] = tag.members
        else:
            report.ignored(0, f"tag `{tag.id}`: a resource has the same id")
    for template in cib.templates:
        if template not in found.targets:
            found.templates[template] = tuple(
                each.id for each in cib.primitives() if each.template == template
            )
    return found


def _names(
    resource: Resource, *, is_hidden: bool
) -> Iterator[tuple[str, ResourceName]]:
    yield resource.name, resource.name
    if not isinstance(resource, Clone):
        for each in primitives_of(resource):
            yield each.name, each.name
        return
    inside = [each.name for each in primitives_of(resource)]
    if isinstance(resource.child, Group):
        inside.append(resource.child.name)
    for name in inside:
        # Instances of a unique clone can only be referred to by number.
        yield (f"{name}:" if is_hidden else name), resource.name


def _without_number(name: str) -> str:
    """Strip the instance number from a name such as `db:0`."""
    base, colon, number = name.rpartition(":")
    return base if colon and number.isdigit() else name
