"""Render the resource operations that wait for a load balancer to drain connections."""

from collections.abc import Iterable

from clusterd.cli.layout import Lines, line, wrap_text
from clusterd.state.documents import OperationDocument


def render_waits(operations: Iterable[OperationDocument], width: int) -> Lines:
    """Return a sentence for each operation that has `waits_for`."""
    sentences = [
        f"{each['operation']} {each['resource']} on {each['node']} waits for {reason}"
        for each in operations
        if (reason := each.get("waits_for"))
    ]
    return tuple(line(row) for each in sentences for row in wrap_text(each, width))
