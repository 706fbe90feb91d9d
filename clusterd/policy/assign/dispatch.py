"""Assign a resource to a node by calling the placement function for its kind.

Assignment is mutually recursive across kinds, because a resource first assigns the ones
it depends on (PLC-31). This table avoids import cycles; `assignment` fills it.
"""

from typing import Protocol

from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class Assigner(Protocol):
    """Assigns one kind of resource and returns the chosen node."""

    def __call__(
        self, w: World, resource: Resource, prefer: Node | None, /, *, final: bool
    ) -> Node | None:
        """See `assign`."""


ASSIGNERS: dict[Kind, Assigner] = {}


def assign(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign `resource` and return its node, trying `prefer` first.

    With `final`, a resource that gets no node is stopped.
    """
    return ASSIGNERS[resource.kind](w, resource, prefer, final=final)
