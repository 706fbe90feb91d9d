"""Read the CIB `<status>` section: node states, histories, tickets.

Scheduler rules: HIS-1, HIS-10.
"""

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.document import Document, Element, all_attributes, line_of
from clusterd.model.cib import Block, HistoryResource, NodeState, TicketState


def read_node_states(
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


def read_tickets(document: Document, status: Element | None) -> tuple[TicketState, ...]:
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
