"""The text of a CIB to a configuration of ours, with a report about everything."""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.config.cib.document import Element, line_of, parse
from clusterd.config.cib.export import Imported, to_configuration
from clusterd.config.cib.export_report import Fate, Remark, Remarks
from clusterd.config.cib.reader import read
from clusterd.config.cib.topology import levels_of
from clusterd.model.configuration import Configuration

_OPAQUE = {
    "acls": "access rules; who may do what is said elsewhere here",
    "alerts": "alerts; metrics and events replace them",
}
"""Sections that configure something else than where resources run."""


def import_cib(text: bytes, *, file: str = "cib.xml") -> Imported:
    """Return the configuration in a CIB, and what became of each part of it.

    Raises CibError if it is none.
    """
    found = read(text, file=file)
    root = parse(text, file).root
    imported = to_configuration(found.cib)
    configuration = imported.configuration
    remarks = Remarks(list(imported.report))
    for warning in found.warnings:
        remarks.left(warning.span.line, warning.message)
    for section in _opaque(root):
        remarks.left(line_of(section), _OPAQUE[section.tag])
    levels = levels_of(
        root,
        {each.name for each in configuration.primitives()},
        {each.name for each in configuration.nodes},
        remarks,
    )
    configuration = replace(configuration, fencing_levels=tuple(levels))
    notes = sorted(remarks.found, key=lambda each: each.line)
    return Imported(
        configuration=configuration,
        report=(*_carried(configuration), *notes),
        troubles=imported.troubles,
    )


def _opaque(root: Element) -> Iterator[Element]:
    for name in _OPAQUE:
        section = root.find(f"configuration/{name}")
        if section is not None and len(section):
            yield section


def _carried(configuration: Configuration) -> Iterator[Remark]:
    """Yield how much of each kind is there."""
    primitives = sum(1 for _ in configuration.primitives())
    counts = {
        "nodes": len(configuration.nodes),
        "resources": primitives,
        "constraints": len(configuration.constraints),
        "tags": len(configuration.tags),
        "fencing levels": len(configuration.fencing_levels),
    }
    kinds: dict[str, int] = {}
    for each in configuration.resources:
        kind = f"{type(each).__name__.lower()}s"
        kinds[kind] = kinds.get(kind, 0) + 1
    kinds.pop("primitives", None)
    for what, number in {**counts, **kinds}.items():
        if number:
            yield Remark(fate=Fate.CARRIED, line=0, text=f"{what}: {number}")
