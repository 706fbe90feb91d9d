"""A CIB as a configuration of ours that plans the same, and a report about it."""

from dataclasses import dataclass, replace

from clusterd.config.cib.export_blocks import split
from clusterd.config.cib.export_constraints import ConstraintExport
from clusterd.config.cib.export_names import references_of
from clusterd.config.cib.export_report import Remark, Remarks
from clusterd.config.cib.export_resources import resources_of
from clusterd.config.cib.export_settings import (
    defaults_of,
    nodes_of,
    operation_defaults_of,
    properties_of,
)
from clusterd.config.diagnostic import Diagnostic
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.cib import Cib
from clusterd.model.configuration import Configuration


@dataclass(frozen=True, slots=True, kw_only=True)
class Imported:
    """A configuration, and what became of the parts of the CIB it comes from."""

    configuration: Configuration
    report: tuple[Remark, ...] = ()
    troubles: tuple[Diagnostic, ...] = ()
    """What our reader does not accept of it; none for what Pacemaker accepts."""


def to_configuration(cib: Cib) -> Imported:
    """Return what a CIB configures; its status is no part of it.

    Whatever our reader would choose otherwise is said explicitly, so the result plans
    as the CIB does.
    """
    remarks = Remarks()
    name, properties = properties_of(cib, remarks)
    resources = resources_of(cib.resources, split(cib.rsc_defaults, Remarks()), remarks)
    references = references_of(cib, resources)
    constraints = ConstraintExport(
        references=references, properties=properties, remarks=remarks
    ).export(cib.constraints)
    defaults, default_rules = defaults_of(cib.rsc_defaults, remarks)
    configuration = Configuration(
        cluster_name=name,
        properties=properties,
        nodes=tuple(nodes_of(cib, remarks)),
        resource_defaults=defaults,
        resource_default_rules=default_rules,
        operation_defaults=operation_defaults_of(cib, remarks),
        resources=resources,
        constraints=constraints,
        tags=references.all_tags(),
    )
    notes = tuple(sorted(remarks.found, key=lambda each: each.line))
    if not _troubles(configuration):
        return Imported(configuration=configuration, report=notes)
    properties = replace(configuration.properties, tolerant=True)
    configuration = replace(configuration, properties=properties)
    return Imported(
        configuration=configuration,
        report=notes,
        troubles=_troubles(configuration),
    )


def _troubles(configuration: Configuration) -> tuple[Diagnostic, ...]:
    """Return why our reader would refuse a configuration, if it would."""
    loaded = load(write(configuration), file="imported", metadata=None)
    return loaded.diagnostics if loaded.configuration is None else ()
