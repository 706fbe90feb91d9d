"""Import a CIB as an equivalent clusterd configuration, with a report."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.config.cib.convert_alerts import add_alerts
from clusterd.config.cib.convert_blocks import merge_blocks
from clusterd.config.cib.convert_constraints import ConstraintConverter
from clusterd.config.cib.convert_coverage import report_unused
from clusterd.config.cib.convert_fencing import convert_fencing_levels
from clusterd.config.cib.convert_live import adapt
from clusterd.config.cib.convert_quorum import convert_quorum_policy
from clusterd.config.cib.convert_references import references_of
from clusterd.config.cib.convert_remotes import convert_remote_nodes
from clusterd.config.cib.convert_resources import convert_resources
from clusterd.config.cib.convert_sbd import convert_sbd, uses_sbd
from clusterd.config.cib.convert_settings import (
    convert_defaults,
    convert_nodes,
    convert_operation_defaults,
    convert_properties,
)
from clusterd.config.cib.document import Element, line_of, parse
from clusterd.config.cib.reader import read_document
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.import_report import Disposition, ImportNote, ImportReport
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.cib import Cib
from clusterd.model.configuration import Configuration
from clusterd.model.resource import Clone


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportResult:
    """An imported configuration and the report of what was changed or omitted."""

    configuration: Configuration
    report: tuple[ImportNote, ...] = ()
    errors: tuple[Diagnostic, ...] = ()
    """Loader errors in the result; empty for a CIB that Pacemaker accepts."""


def import_cib(text: bytes, *, file: str = "cib.xml") -> ImportResult:
    """Parse and convert a CIB. Raises CibError if it is invalid."""
    document = parse(text, file)
    cib = read_document(document).cib
    report = ImportReport()
    configuration = _convert(cib, report)
    levels = convert_fencing_levels(
        document.root,
        {each.name for each in configuration.primitives()},
        set(_node_names(configuration)),
        report,
    )
    configuration = replace(configuration, fencing_levels=tuple(levels))
    report_unused(document.root, set(_kept_ids(cib, configuration)), report)
    lines = _lines(document.root)
    configuration = convert_remote_nodes(configuration, lines, report)
    had_sbd = uses_sbd(configuration)
    configuration = convert_sbd(configuration, lines, report)
    configuration = adapt(configuration, lines, report)
    configuration = convert_quorum_policy(configuration, lines, report, had_sbd=had_sbd)
    configuration = add_alerts(configuration, document, report)
    for line, message in document.diagnostics.omissions:
        report.left_behind(line, message)
    return _validated(configuration, (*_summary(configuration), *report.notes()))


def _convert(cib: Cib, report: ImportReport) -> Configuration:
    name, properties = convert_properties(cib, report)
    resources = convert_resources(
        cib.resources, merge_blocks(cib.rsc_defaults, ImportReport()), report
    )
    references = references_of(cib, resources, report)
    constraints = ConstraintConverter(
        references=references, properties=properties, report=report
    ).convert(cib.constraints)
    defaults, default_rules = convert_defaults(cib.rsc_defaults, report)
    return Configuration(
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


def _node_names(configuration: Configuration) -> Iterator[str]:
    """Yield the nodes, including the remote and guest nodes that resources define."""
    yield from (each.name for each in configuration.nodes)
    for each in configuration.primitives():
        if each.agent.is_remote_node or each.meta.remote_node:
            yield each.meta.remote_node or each.name


def _validated(
    configuration: Configuration, notes: tuple[ImportNote, ...]
) -> ImportResult:
    """Load the result, with `tolerant` if the loader rejects it otherwise."""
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


def _kept_ids(cib: Cib, configuration: Configuration) -> Iterator[str]:
    """Yield the ids of the imported resources and of the templates in use."""
    yield from (each.template for each in cib.primitives())
    for top in configuration.resources:
        yield top.name
        if isinstance(top, Clone):
            yield top.child.name
    yield from (each.name for each in configuration.primitives())


def _lines(root: Element) -> dict[str, int]:
    """Return the line of each id, node name and cluster property."""
    found: dict[str, int] = {}
    for path, key in (
        ("configuration/resources//*", "id"),
        ("configuration/constraints/*", "id"),
        ("configuration/nodes/node", "uname"),
        ("configuration/crm_config/*/nvpair", "name"),
    ):
        for each in root.iterfind(path):
            found.setdefault(each.get(key, ""), line_of(each))
    return found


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
