"""Find cycles in a directed graph and return them as paths."""

from collections import Counter
from collections.abc import Hashable, Iterable
from dataclasses import dataclass
from typing import Generic, TypeVar

Step = TypeVar("Step", bound=Hashable)


@dataclass(frozen=True, slots=True)
class Edge(Generic[Step]):
    """`source` comes before `target`; `cause` names the constraint.

    `cause` is empty for an implicit edge, such as the order of group members.
    """

    source: Step
    target: Step
    cause: str = ""


def find_cycles(edges: Iterable[Edge[Step]]) -> list[list[Edge[Step]]]:
    """Return vertex-disjoint cycles, in the order of the given edges.

    Overlapping cycles are not all listed, but a cyclic graph yields at least one. Takes
    time linear in the number of edges per cycle found.
    """
    remaining = list(edges)
    loops: list[list[Edge[Step]]] = []
    while remaining := _prune_acyclic(remaining):
        loop = _walk(remaining)
        loops.append(loop)
        used = {edge.source for edge in loop}
        remaining = [
            edge
            for edge in remaining
            if edge.source not in used and edge.target not in used
        ]
    return loops


def _prune_acyclic(edges: list[Edge[Step]]) -> list[Edge[Step]]:
    """Repeatedly remove the edges whose source has no incoming edge."""
    waiting = Counter(edge.target for edge in edges)
    leaving: dict[Step, list[Step]] = {}
    for edge in edges:
        leaving.setdefault(edge.source, []).append(edge.target)
    free = [step for step in leaving if not waiting[step]]
    dropped = set(free)
    while free:
        for target in leaving.get(free.pop(), ()):
            waiting[target] -= 1
            if not waiting[target]:
                free.append(target)
                dropped.add(target)
    return [edge for edge in edges if edge.source not in dropped]


def _walk(edges: list[Edge[Step]]) -> list[Edge[Step]]:
    """Follow edges backwards until a vertex repeats.

    After pruning, every source has an incoming edge, so the walk cannot get stuck.
    """
    into = {edge.target: edge for edge in reversed(edges)}
    path: list[Edge[Step]] = []
    seen: dict[Step, int] = {}
    step = edges[0].source
    while step not in seen:
        seen[step] = len(path)
        path.append(into[step])
        step = into[step].source
    return path[seen[step] :][::-1]
