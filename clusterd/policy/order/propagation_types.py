"""What the parts of propagation pass to each other (ORD-30 to ORD-50)."""

from typing import NamedTuple, Protocol

from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

FIRST_CHANGED = 1
THEN_CHANGED = 2


class EdgeEffect(NamedTuple):
    """One flag of an edge at work: the arguments of M in ORD-31."""

    type: int
    """The flag, of `world.flags`."""
    filter: int
    """Which bits of the then action it may concern."""
    flags: int
    """Bits of the first action (ORD-41)."""
    node: Node | None


class Propagation(Protocol):
    """Carries changes on; handed to whatever makes one."""

    w: World

    def update(self, action: Action) -> None:
        """Apply every edge into `action` (ORD-30)."""

    def apply_effect(
        self, owner: Resource, first: Action, then: Action, effect: EdgeEffect
    ) -> int:
        """Apply an effect as the owner's type does it; return what changed."""
