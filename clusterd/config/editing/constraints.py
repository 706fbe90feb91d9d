"""Locate constraints in the configuration text by name."""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.config.editing.document import EditError, Path, Plain, YamlDocument
from clusterd.config.editing.load_balancers import GeneratedObjectError
from clusterd.config.editing.merging import tree_of
from clusterd.config.editing.objects import UnknownObjectError
from clusterd.config.emitter import Flow, inline
from clusterd.config.field_text import constraint_text
from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.load_balancers.expansion import generated_constraints
from clusterd.config.loader import load
from clusterd.model.configuration import Configuration


@dataclass(frozen=True, slots=True)
class ConstraintEntry:
    """One entry under `constraints`; a `requires` entry has a name per node."""

    names: tuple[str, ...]
    kind: str
    path: Path
    text: str
    """The entry on one line."""
    data: Plain
    balancer: str = ""
    """The load balancer that generates the constraint, which then has no `path`."""

    def is_about(self, resource: str) -> bool:
        """Return whether the entry refers to the resource."""
        return _mentions(self.data, resource)


def list_constraints(text: str) -> tuple[ConstraintEntry, ...]:
    """Return the constraints in file order, generated ones last. Raises EditError."""
    loaded = load(text, file="configuration", metadata=None, accepted=ALL_FINDINGS)
    if loaded.configuration is None:
        raise EditError(
            "the configuration has errors; run `clusterctl config validate`"
        )
    names: dict[tuple[int, int], list[str]] = {}
    for name, span in loaded.places.items():
        names.setdefault((span.line, span.column), []).append(name)
    return (*_entries(YamlDocument.of(text), names), *_generated(loaded.configuration))


def find_constraint(text: str, name: str) -> ConstraintEntry:
    """Return the named constraint. Raises UnknownObjectError or EditError."""
    found = list_constraints(text)
    for each in found:
        if name in each.names and each.balancer:
            raise GeneratedObjectError("constraint", name, each.balancer)
        if name in each.names:
            return each
    known = tuple(one for each in found for one in each.names)
    raise UnknownObjectError("constraint", name, known)


def _entries(
    document: YamlDocument, names: dict[tuple[int, int], list[str]]
) -> Iterator[ConstraintEntry]:
    section = document.find(("constraints",))
    for kind in section.entries if section is not None else ():
        for place, item in enumerate(kind.value.entries):
            start = document.line_start(item.begin)
            line = document.text.count("\n", 0, item.begin) + 1
            yield ConstraintEntry(
                names=tuple(names.get((line, item.begin - start + 1), ())),
                kind=kind.key,
                path=("constraints", kind.key, place),
                text=inline(tree_of(document, item.value))[1:-1],
                data=item.value.plain(),
            )


def _generated(configuration: Configuration) -> Iterator[ConstraintEntry]:
    for balancer in configuration.load_balancers:
        for each in generated_constraints(configuration, balancer):
            pairs = constraint_text(each)
            yield ConstraintEntry(
                names=(each.name,),
                kind=type(each).__name__.lower(),
                path=(),
                text=inline(Flow(tuple(pairs)))[1:-1],
                data=dict(pairs),
                balancer=balancer.name,
            )


def _mentions(data: Plain, name: str) -> bool:
    if isinstance(data, dict):
        return any(_mentions(each, name) for each in data.values())
    if isinstance(data, list):
        return any(_mentions(each, name) for each in data)
    return data == name
