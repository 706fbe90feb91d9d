"""Warn about members whose data directory is on a full file system.

A member reports this in a private node attribute, which the scheduler does not read.
"""

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.state.attributes import attributes_of
from clusterd.state.documents import ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem

ATTRIBUTE = "clusterd-disk"


def disk_report(node: NodeName, *, is_full: bool) -> AttributeChange:
    """Return the change with which `node` reports the state of its disk."""
    return AttributeChange(
        node=node,
        name=ATTRIBUTE,
        kind=AttributeKind.PRIVATE,
        value="full" if is_full else None,
    )


def has_full_disk(state: Replicated, node: NodeName) -> bool:
    """Tell whether `node` has reported a full disk in its current session."""
    return ATTRIBUTE in attributes_of(state.status, node, AttributeKind.PRIVATE)


def full_disk_text(nodes: str) -> str:
    """Return the warning for these nodes."""
    return f"the disk is full on {nodes}; clusterd is using the space that it reserved"


def disk_problems(state: Replicated) -> list[ProblemDocument]:
    """Return one status problem for all members that report a full disk."""
    reports = [
        each
        for each in state.status.attributes
        if each.name == ATTRIBUTE and each.kind is AttributeKind.PRIVATE and each.value
    ]
    if not reports:
        return []
    text = full_disk_text(abbreviate([each.node for each in reports]))
    hint = (
        "free space or inodes on the file system of the data directory; when the"
        " reserve is used up, the node goes offline until there is space"
    )
    since = min(each.since_wall for each in reports)
    return [problem("disk-full", "warning", "disk", text, "", hint, since)]
