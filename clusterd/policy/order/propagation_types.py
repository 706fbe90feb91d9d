"""Types shared by the modules that propagate ordering effects.

Scheduler rules: ORD-30..50.
"""

from typing import NamedTuple, Protocol

from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

FIRST_CHANGED = 1
THEN_CHANGED = 2


class EdgeEffect(NamedTuple):
    """One flag of an edge, with the context needed to apply it (ORD-31)."""

    type: int
    """The flag, one of `order_flags`."""
    filter: int
    """The state bits of the `then` action that it may affect."""
    flags: int
    """The state bits of the `first` action (ORD-41)."""
    node: Node | None


class Propagation(Protocol):
    """Callbacks through which a changed action propagates further."""

    w: World

    def update(self, action: Action) -> None:
        """Apply every edge into `action` (ORD-30)."""

    def apply_effect(
        self, owner: Resource, first: Action, then: Action, effect: EdgeEffect
    ) -> int:
        """Apply an effect for the owner's kind; return the `*_CHANGED` bits."""
