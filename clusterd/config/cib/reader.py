"""Parse CIB XML into the typed `Cib` model."""

from dataclasses import dataclass

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.constraints import read_constraints, read_tags
from clusterd.config.cib.document import (
    Document,
    Element,
    all_attributes,
    line_of,
    parse,
)
from clusterd.config.cib.legacy_schema import drop_references, upgrade_schema
from clusterd.config.cib.nodes import read_nodes, read_ping_bans
from clusterd.config.cib.primitives import OBSOLETE_OP_META, OBSOLETE_RESOURCE_META
from clusterd.config.cib.resources import read_resources
from clusterd.config.cib.status import read_node_states, read_tickets
from clusterd.config.cib.unknown_elements import warn_unknown_elements
from clusterd.config.cib.version import check_version, is_legacy_schema
from clusterd.config.diagnostic import Code, Diagnostic
from clusterd.model.cib import Cib


@dataclass(frozen=True, slots=True, kw_only=True)
class CibRead:
    """A parsed CIB and its warnings."""

    cib: Cib
    warnings: tuple[Diagnostic, ...] = ()


def read(text: bytes, *, file: str = "cib.xml") -> CibRead:
    """Return the CIB in `text` with the warnings on it. Raises CibError.

    `file` only names the text in diagnostics.
    """
    return read_document(parse(text, file))


def read_document(document: Document) -> CibRead:
    """Return the CIB of a parsed document. Raises CibError."""
    _check_root(document)
    warn_unknown_elements(document)
    cib = _cib(document)
    document.diagnostics.raise_if_errors()
    return CibRead(cib=cib, warnings=document.diagnostics.warnings())


def _check_root(document: Document) -> None:
    root = document.root
    if root.tag != "cib":
        document.diagnostics.error(
            Code.CIB_ROOT,
            f"the root element is `<{root.tag}>`, not `<cib>`",
            line_of(root),
            mark=root.tag,
            hint="expected a complete CIB, as printed by `cibadmin --query`",
        )
    elif root.find("configuration") is None:
        document.diagnostics.error(
            Code.CIB_ROOT, "the `<cib>` has no `<configuration>`", line_of(root)
        )
    else:
        check_version(document)
    document.diagnostics.raise_if_errors()


def _cib(document: Document) -> Cib:
    root = document.root

    def section(name: str) -> Element | None:
        return root.find(f"configuration/{name}")

    nodes = section("nodes")
    read = read_resources(document, section("resources"))
    constraints = read_constraints(document, section("constraints"))
    cib = Cib(
        attributes=all_attributes(root),
        options=read_blocks(document, section("crm_config"), "cluster_property_set"),
        nodes=read_nodes(document, nodes),
        resources=read.resources,
        templates=read.templates,
        constraints=constraints + read_ping_bans(nodes),
        rsc_defaults=read_blocks(
            document, section("rsc_defaults"), "meta_attributes", OBSOLETE_RESOURCE_META
        ),
        op_defaults=read_blocks(
            document, section("op_defaults"), "meta_attributes", OBSOLETE_OP_META
        ),
        tags=read_tags(document, section("tags")),
        node_states=read_node_states(document, root.find("status")),
        tickets=read_tickets(document, root.find("status")),
    )
    if is_legacy_schema(document):
        cib = upgrade_schema(cib)
    reduced = drop_references(cib, read.obsolete)
    kept = {each.id: each for each in reduced.constraints}
    document.diagnostics.omissions += (
        (
            each.line,
            f"{each.kind} `{each.id}`: it refers to a resource that was not imported",
        )
        for each in cib.constraints
        if read.obsolete and kept.get(each.id) != each
    )
    return reduced
