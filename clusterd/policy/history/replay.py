"""Where the reading of one resource's history on one node stands."""

from dataclasses import dataclass

from clusterd.policy.history.on_fail import OnFail
from clusterd.policy.history.record import Record
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(slots=True, eq=False)
class Replay:
    """HIS-33: what is carried from operation to operation, besides the role."""

    w: World
    resource: Resource
    node: Node
    on_fail: OnFail = OnFail.IGNORE
    """F: the strongest answer to a failure that has not been cleared."""
    last_failure: Record | None = None

    @property
    def in_bundle(self) -> bool:
        """Tell whether the resource is part of a bundle."""
        return self.resource.bundle is not None

    def set_active(self) -> None:
        """HIS-59: it runs, in the lowest role in which it can."""
        promotable = self.resource.top_below_bundle.promotable
        self.resource.role = Role.UNPROMOTED if promotable else Role.STARTED

    def note(self, text: str, rule: str) -> None:
        """Tell people what was made of the history."""
        if self.w.trail:
            where = f"{self.resource.history_id or self.resource.id}"
            self.resource.notes.append((text, rule, f"{where} on {self.node.name}"))
