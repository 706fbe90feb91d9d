"""Table: the allowed nodes of one resource with their scores (PLC-5, OVR-22)."""

from clusterd.policy.world.enums import ProbeMode
from clusterd.policy.world.node import Node


class ScoreTable:
    """Node -> score, count, probe mode. Iterates in insertion order. Cheap to copy."""

    __slots__ = ("counts", "modes", "scores")

    def __init__(self) -> None:
        """Make an empty table."""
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
        """Begin an entry for `node`: a copy of it, its probe mode included (OVR-22)."""
        self.scores[node] = node.score
        if node.probe_mode is not ProbeMode.ALWAYS:
            self.modes[node] = node.probe_mode

    def mode(self, node: Node) -> ProbeMode:
        """Return the probe mode of `node`'s entry."""
        return self.modes.get(node, ProbeMode.ALWAYS)

    def count(self, node: Node) -> int:
        """Return the instance counter of `node`'s entry."""
        return self.counts.get(node, 0)
