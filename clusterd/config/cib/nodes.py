"""Read the `<nodes>` section of a CIB."""

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.document import Document, Element, line_of
from clusterd.config.diagnostic import Code
from clusterd.model.cib import CibConstraint, CibNode

_OLD_MEMBERS = frozenset({"normal", "ping"})
"""Types of schemas before 4 that are members now (INP-3)."""


def read_nodes(document: Document, section: Element | None) -> tuple[CibNode, ...]:
    """Return the nodes that have an id, in document order (INP-21)."""
    if section is None:
        return ()
    found = (_node(document, each) for each in section.iterchildren("node"))
    return tuple(each for each in found if each is not None)


def read_ping_bans(section: Element | None) -> tuple[CibConstraint, ...]:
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
