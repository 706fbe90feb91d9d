"""The comparable parts of a decision, and the differences between two of them."""

from dataclasses import dataclass

PARTS = ("scores", "summary", "actions", "edges")
DECISIONS = frozenset(PARTS[1:])
"""The parts that affect the cluster; scores are only intermediate results."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """Sets of normalised lines."""

    scores: frozenset[str]
    summary: frozenset[str]
    actions: frozenset[str]
    edges: frozenset[str]

    def part(self, name: str) -> frozenset[str]:
        """Return one of PARTS."""
        found: frozenset[str] = getattr(self, name)
        return found


def differing_parts(ours: Verdict, theirs: Verdict) -> frozenset[str]:
    """Return the names of the parts that differ."""
    return frozenset(name for name in PARTS if ours.part(name) != theirs.part(name))


def differing_lines(ours: Verdict, theirs: Verdict) -> list[str]:
    """Return the lines that only one of the two results has."""
    apart = []
    for name in PARTS:
        mine, other = ours.part(name), theirs.part(name)
        apart += [f"{name} only ours:   {each}" for each in sorted(mine - other)]
        apart += [f"{name} only theirs: {each}" for each in sorted(other - mine)]
    return apart
