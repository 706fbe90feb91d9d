"""Import a CIB as an equivalent clusterd configuration, with a report."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.config.cib.convert_blocks import merge_blocks
from clusterd.config.cib.convert_constraints import ConstraintConverter
from clusterd.config.cib.convert_fencing import convert_fencing_levels
from clusterd.config.cib.convert_references import references_of
from clusterd.config.cib.convert_report import Disposition, ImportNote, ImportReport
from clusterd.config.cib.convert_resources import convert_resources
from clusterd.config.cib.convert_settings import (
    convert_defaults,
    convert_nodes,
    convert_operation_defaults,
    convert_properties,
)
from clusterd.config.cib.document import Element, line_of, parse
from clusterd.config.cib.reader import read
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.cib import Cib
from clusterd.model.configuration import Configuration

_UNSUPPORTED_SECTIONS = {
    "acls": "ACLs; clusterd manages access with its own users and roles",
    "alerts": "alerts; use clusterd's metrics and events instead",
}
"""Sections that are not imported, with the note for the report."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportResult:
    """An imported configuration and the report of what was changed or omitted."""

    configuration: Configuration
    report: tuple[ImportNote, ...] = ()
    errors: tuple[Diagnostic, ...] = ()
    """Loader errors in the result; empty for a CIB that Pacemaker accepts."""


def import_cib(text: bytes, *, file: str = "cib.xml") -> ImportResult:
    """Parse and convert a CIB. Raises CibError if it is invalid."""
    found = read(text, file=file)
    root = parse(text, file).root
    imported = to_configuration(found.cib)
    configuration = imported.configuration
    report = ImportReport(list(imported.report))
    for warning in found.warnings:
        report.left_behind(warning.span.line, warning.message)
    for section in _unsupported_sections(root):
        report.left_behind(line_of(section), _UNSUPPORTED_SECTIONS[section.tag])
    levels = convert_fencing_levels(
        root,
        {each.name for each in configuration.primitives()},
        {each.name for each in configuration.nodes},
        report,
    )
    configuration = replace(configuration, fencing_levels=tuple(levels))
    notes = sorted(report.notes, key=lambda each: each.line)
    return ImportResult(
        configuration=configuration,
        report=(*_summary(configuration), *notes),
        errors=imported.errors,
    )


def to_configuration(cib: Cib) -> ImportResult:
    """Convert the configuration section of a CIB; the status is ignored.

    Values whose clusterd default differs are set explicitly, so the result is scheduled
    like the CIB.
    """
    report = ImportReport()
    name, properties = convert_properties(cib, report)
    resources = convert_resources(
        cib.resources, merge_blocks(cib.rsc_defaults, ImportReport()), report
    )
    references = references_of(cib, resources)
    constraints = ConstraintConverter(
        references=references, properties=properties, report=report
    ).convert(cib.constraints)
    defaults, default_rules = convert_defaults(cib.rsc_defaults, report)
    configuration = Configuration(
        cluster_name=name,
        properties=properties,
        nodes=tuple(convert_nodes(cib, report)),
        resource_defaults=defaults,
        resource_default_rules=default_rules,
        operation_defaults=convert_operation_defaults(cib, report),
        resources=resources,
        constraints=constraints,
        tags=references.all_tags(),
    )
    notes = tuple(sorted(report.notes, key=lambda each: each.line))
    if not _load_errors(configuration):
        return ImportResult(configuration=configuration, report=notes)
    properties = replace(configuration.properties, tolerant=True)
    configuration = replace(configuration, properties=properties)
    return ImportResult(
        configuration=configuration, report=notes, errors=_load_errors(configuration)
    )


def _load_errors(configuration: Configuration) -> tuple[Diagnostic, ...]:
    """Return the diagnostics if the loader would reject the configuration."""
    loaded = load(write(configuration), file="imported", metadata=None)
    return loaded.diagnostics if loaded.configuration is None else ()


def _unsupported_sections(root: Element) -> Iterator[Element]:
    for name in _UNSUPPORTED_SECTIONS:
        section = root.find(f"configuration/{name}")
        if section is not None and len(section):
            yield section


def _summary(configuration: Configuration) -> Iterator[ImportNote]:
    """Yield the number of imported objects of each type."""
    primitives = sum(1 for _ in configuration.primitives())
    counts = {
        "nodes": len(configuration.nodes),
        "resources": primitives,
        "constraints": len(configuration.constraints),
        "tags": len(configuration.tags),
        "fencing levels": len(configuration.fencing_levels),
    }
    kinds = Counter(f"{type(e).__name__.lower()}s" for e in configuration.resources)
    kinds.pop("primitives", None)
    for what, number in {**counts, **kinds}.items():
        if number:
            yield ImportNote(
                disposition=Disposition.CARRIED, line=0, text=f"{what}: {number}"
            )
