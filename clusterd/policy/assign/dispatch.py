"""Which rule assigns which kind of resource.

Assignment is recursive through every kind: a primitive assigns what it depends on first
(PLC-31), whatever that is. `assignment` fills the table; nobody else does.
"""

from typing import Protocol

from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class Assigner(Protocol):
    """Assigns one kind of resource; returns the node it got."""

    def __call__(
        self, w: World, resource: Resource, prefer: Node | None, /, *, final: bool
    ) -> Node | None:
        """See `assign`."""
        ...


ASSIGNERS: dict[Kind, Assigner] = {}


def assign(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign `resource` by the rule of its kind.

    `final`: if nothing is found it shall be stopped. Return the node it got.
    """
    return ASSIGNERS[resource.kind](w, resource, prefer, final=final)
