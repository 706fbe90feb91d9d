"""What runs on a machine that goes down waits for it, if that is wanted. Pure."""

from collections.abc import Collection, Iterator

from clusterd.model.names import NodeName
from clusterd.model.resource import Group, Primitive
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from clusterd.state.formats import FORMAT_1
from clusterd.state.replicated import Replicated
from clusterd.state.resource_view import resource_document


def waits(
    nodes: Collection[NodeName], state: Replicated, author: str, now_wall: float
) -> Iterator[SetHold]:
    """Yield a hold for all that runs on these nodes alone.

    Copies of clones do not wait: theirs are bound to their nodes anyway.
    """
    if state.format < FORMAT_1:
        return
    limit = state.configuration.properties.shutdown_lock_limit
    for top in state.configuration.resources:
        is_device = isinstance(top, Primitive) and top.agent.is_fence
        if is_device or not isinstance(top, Primitive | Group):
            continue
        where = resource_document(top, state)["nodes"]
        if len(where) == 1 and where[0] in nodes:
            yield SetHold(
                hold=Hold(
                    kind=HoldKind.WAIT,
                    node=NodeName(where[0]),
                    resource=top.name,
                    author=author,
                    message="shutdown-lock",
                    since_wall=now_wall,
                    until_wall=now_wall + limit if limit else None,
                )
            )
