"""Track a resource's role and failures while replaying its operation history.

This is scratch state for one resource on one node.
"""

from dataclasses import dataclass

from clusterd.policy.history.on_fail import OnFail
from clusterd.policy.history.record import Record
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(slots=True, eq=False)
class Replay:
    """The resource and node being replayed, and the failures so far (HIS-33)."""

    w: World
    resource: Resource
    node: Node
    on_fail: OnFail = OnFail.IGNORE
    """The most severe policy among the failures that are still in effect."""
    last_failure: Record | None = None

    @property
    def in_bundle(self) -> bool:
        """Whether the resource is part of a bundle."""
        return self.resource.bundle is not None

    def set_active(self) -> None:
        """Set the lowest active role: Started, or Unpromoted (HIS-59)."""
        promotable = self.resource.top_below_bundle.promotable
        self.resource.role = Role.UNPROMOTED if promotable else Role.STARTED

    def note(self, text: str, rule: str) -> None:
        """Record a remark about the resource for `explain`."""
        if self.w.trail:
            where = f"{self.resource.history_id or self.resource.id}"
            self.resource.notes.append((text, rule, f"{where} on {self.node.name}"))
