"""A resource's allowed nodes and their scores.

Scheduler rules: PLC-5, OVR-22.
"""

from clusterd.policy.world.enums import ProbeMode
from clusterd.policy.world.node import Node


class ScoreTable:
    """Score, instance count and probe mode per node, in insertion order."""

    __slots__ = ("counts", "modes", "scores")

    def __init__(self) -> None:
        self.scores: dict[Node, int] = {}
        self.counts: dict[Node, int] = {}
        """Instances assigned there (PLC-90); absent is 0."""
        self.modes: dict[Node, ProbeMode] = {}
        """Absent is ALWAYS."""

    def copy(self) -> "ScoreTable":
        """Return an independent copy."""
        other = ScoreTable()
        other.scores = dict(self.scores)
        other.counts = dict(self.counts)
        other.modes = dict(self.modes)
        return other

    def add_node(self, node: Node) -> None:
        """Add `node` with its own score and probe mode (OVR-22)."""
        self.scores[node] = node.score
        if node.probe_mode is not ProbeMode.ALWAYS:
            self.modes[node] = node.probe_mode

    def mode(self, node: Node) -> ProbeMode:
        """Return the probe mode of `node`'s entry."""
        return self.modes.get(node, ProbeMode.ALWAYS)

    def count(self, node: Node) -> int:
        """Return the instance counter of `node`'s entry."""
        return self.counts.get(node, 0)
