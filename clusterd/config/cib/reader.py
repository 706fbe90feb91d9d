"""Parse CIB XML into the typed `Cib` model.

Scheduler rules: INP-1, HIS-1, HIS-10.
"""

import re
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
from clusterd.config.cib.primitives import OBSOLETE_OP_META, OBSOLETE_RESOURCE_META
from clusterd.config.cib.resources import read_resources
from clusterd.config.cib.unknown_elements import warn_unknown_elements
from clusterd.config.diagnostic import Code, Diagnostic
from clusterd.model.cib import (
    Block,
    Cib,
    CibConstraint,
    CibNode,
    HistoryResource,
    NodeState,
    TicketState,
)

_OLD_MEMBERS = frozenset({"normal", "ping"})
"""Types of schemas before 4 that are members now (INP-3)."""
FEATURE_SET = (3, 20)
"""Major and minor number of the newest `crm_feature_set` that is understood."""

SCHEMA = 4
"""Major number of the newest `pacemaker-x.y` schema that is understood."""

_FEATURE_SET = re.compile(r"([0-9]+)(?:\.([0-9]+))?(?:\.|$)")
_SCHEMA = re.compile(r"pacemaker-([0-9]+)\.")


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
        _check_feature_set(document)
        _check_schema(document)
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
        nodes=_read_nodes(document, nodes),
        resources=read.resources,
        templates=read.templates,
        constraints=constraints + _read_ping_bans(nodes),
        rsc_defaults=read_blocks(
            document, section("rsc_defaults"), "meta_attributes", OBSOLETE_RESOURCE_META
        ),
        op_defaults=read_blocks(
            document, section("op_defaults"), "meta_attributes", OBSOLETE_OP_META
        ),
        tags=read_tags(document, section("tags")),
        node_states=_read_node_states(document, root.find("status")),
        tickets=_read_tickets(document, root.find("status")),
    )
    if _is_legacy_schema(document):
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


def _read_nodes(document: Document, section: Element | None) -> tuple[CibNode, ...]:
    """Return the nodes that have an id, in document order (INP-21)."""
    if section is None:
        return ()
    found = (_node(document, each) for each in section.iterchildren("node"))
    return tuple(each for each in found if each is not None)


def _read_ping_bans(section: Element | None) -> tuple[CibConstraint, ...]:
    """Return a ban of all resources for each obsolete `ping` node (INP-3)."""
    if section is None:
        return ()
    return tuple(
        CibConstraint(
            kind="rsc_location",
            id=f"{each.get('id')}-ping",
            attributes={
                "rsc-pattern": ".*",
                "node": each.get("uname", each.get("id", "")),
                "score": "-INFINITY",
                "resource-discovery": "never",
            },
            line=line_of(each),
        )
        for each in section.iterchildren("node")
        if each.get("type") == "ping" and each.get("id")
    )


def _node(document: Document, element: Element) -> CibNode | None:
    number = document.id_of(element)
    if not number:
        return None
    name = element.get("uname")
    if not name:
        message = f"node `{number}` has no uname; using its id as the name"
        document.warn(Code.CIB_LACKS, message, element)
    kind = element.get("type", "member")
    return CibNode(
        id=number,
        name=name or number,
        type="member" if kind in _OLD_MEMBERS else kind,
        score=element.get("score"),
        attributes=read_blocks(document, element, "instance_attributes"),
        utilization=read_blocks(document, element, "utilization"),
        line=line_of(element),
    )


def _read_node_states(
    document: Document, status: Element | None
) -> tuple[NodeState, ...]:
    """Return the node states in document order."""
    if status is None:
        return ()
    return tuple(
        NodeState(
            attributes=all_attributes(each),
            transient=_transient(document, each, "instance_attributes"),
            transient_utilization=_transient(document, each, "utilization"),
            resources=_history(document, each),
            line=line_of(each),
        )
        for each in status.iterchildren("node_state")
    )


def _read_tickets(
    document: Document, status: Element | None
) -> tuple[TicketState, ...]:
    """Return the states of tickets that have an id."""
    if status is None:
        return ()
    return tuple(
        TicketState(id=name, attributes=all_attributes(each))
        for tickets in status.iterchildren("tickets")
        for each in tickets.iterchildren("ticket_state")
        if (name := document.id_of(each))
    )


def _transient(document: Document, state: Element, tag: str) -> tuple[Block, ...]:
    return tuple(
        block
        for each in state.iterchildren("transient_attributes")
        for block in read_blocks(document, each, tag)
    )


def _history(document: Document, state: Element) -> tuple[HistoryResource, ...]:
    return tuple(
        found
        for lrm in state.iterchildren("lrm")
        for resources in lrm.iterchildren("lrm_resources")
        for each in document.histories.get(resources, ())
        if (found := _read(document, each)) is not None
    )


def _read(
    document: Document, history: HistoryResource | Element
) -> HistoryResource | None:
    if isinstance(history, HistoryResource):
        return history
    name = document.id_of(history)
    return document.packer.history(history, name) if name else None


def _is_legacy_schema(document: Document) -> bool:
    """Return whether the CIB uses schema 1.x or 2.x."""
    found = _SCHEMA.match(document.root.get("validate-with", ""))
    return found is not None and _number(found[1]) < 3


def _check_feature_set(document: Document) -> None:
    written = document.root.get("crm_feature_set")
    if written is None:
        return
    found = _FEATURE_SET.match(written)
    if found is None:
        message = f"the CIB's feature set `{written}` is invalid and is ignored"
        document.warn(Code.CIB_VALUE, message, document.root, mark=f'"{written}"')
        return
    if (_number(found[1]), _number(found[2] or "0")) > FEATURE_SET:
        newest = ".".join(map(str, FEATURE_SET))
        _reject_newer(document, f"has feature set {written}", written, newest)


def _check_schema(document: Document) -> None:
    written = document.root.get("validate-with", "")
    found = _SCHEMA.match(written)
    if found is not None and _number(found[1]) > SCHEMA:
        newest = f"`pacemaker-{SCHEMA}`"
        _reject_newer(document, f"uses schema `{written}`", written, newest)


def _reject_newer(document: Document, what: str, written: str, newest: str) -> None:
    document.diagnostics.error(
        Code.CIB_NEWER,
        f"the CIB {what}; the newest supported is {newest}",
        line_of(document.root),
        mark=f'"{written}"',
        hint="upgrade clusterd; this release could misread the CIB's newer features",
    )


def _number(digits: str) -> int:
    """Parse a version number; ten digits suffice to show that it is too new."""
    return int(digits[:10])
