"""Lay out the dependencies of one resource for drawing as SVG.

What the resource depends on is on its left, and what depends on it on its right.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.state.documents import RelationDocument

DEPTH_MAX = 2
COLUMN_MAX = 8
WIDTH, HEIGHT = 184, 52
GAP_X, GAP_Y = 116, 20
MARGIN = 4
_LABELS = {"order": "then", "colocation": "with", "anti-colocation": "apart"}
_VERBS = {"colocation": "runs with", "anti-colocation": "avoids"}
_ACTIONS = {
    "start": "starts",
    "stop": "stops",
    "promote": "is promoted",
    "demote": "is demoted",
}


@dataclass(frozen=True, slots=True)
class Box:
    """A resource, at its top left corner."""

    name: str
    x: int
    y: int


@dataclass(frozen=True, slots=True)
class Arrow:
    """All constraints between two resources; it points to the dependent one."""

    path: str
    label: str
    x: int
    y: int
    is_mandatory: bool


@dataclass(frozen=True, slots=True)
class Graph:
    """A drawing. `omitted` counts the relations that have no arrow."""

    width: int
    height: int
    boxes: list[Box]
    arrows: list[Arrow]
    omitted: int


def relation_words(relation: RelationDocument) -> tuple[str, str]:
    """Return the words after the dependent's name, and those after the primary's."""
    if relation["kind"] != "order":
        return _VERBS[relation["kind"]], ""
    first, then = relation.get("actions", ("start", "start"))
    return f"{_ACTIONS[then]} after", "" if first == "start" else _ACTIONS[first]


def build_graph(name: str, relations: Iterable[RelationDocument]) -> Graph | None:
    """Return the drawing around the top-level resource `name`; None if it is alone."""
    edges: dict[tuple[str, str], list[RelationDocument]] = {}
    for each in relations:
        edges.setdefault((each["primary"], each["dependent"]), []).append(each)
    seen = {name}
    left = _columns(name, [(b, a) for a, b in edges], seen)
    columns = [*reversed(left), [name], *_columns(name, list(edges), seen)]
    if len(columns) == 1:
        return None
    step = HEIGHT + GAP_Y
    rows = max(map(len, columns))
    boxes = {
        each: Box(
            each,
            MARGIN + x * (WIDTH + GAP_X),
            MARGIN + y * step + (rows - len(column)) * step // 2,
        )
        for x, column in enumerate(columns)
        for y, each in enumerate(column)
    }
    arrows = [
        _arrow(boxes[a], boxes[b], found, is_left=boxes[a].x < boxes[name].x)
        for (a, b), found in edges.items()
        if a in boxes and b in boxes and boxes[b].x - boxes[a].x == WIDTH + GAP_X
    ]
    return Graph(
        width=2 * MARGIN + len(columns) * (WIDTH + GAP_X) - GAP_X,
        height=2 * MARGIN + rows * step - GAP_Y,
        boxes=list(boxes.values()),
        arrows=arrows,
        omitted=sum(a in seen and b in seen for a, b in edges) - len(arrows),
    )


def _columns(
    name: str, edges: list[tuple[str, str]], seen: set[str]
) -> list[list[str]]:
    """Return the resources by distance along the edges, and add them to `seen`."""
    columns: list[list[str]] = []
    last = [name]
    while last:
        found = (b for each in last for a, b in edges if a == each and b not in seen)
        reached = list(dict.fromkeys(found))
        seen.update(reached)
        last = reached[:COLUMN_MAX] if len(columns) < DEPTH_MAX else []
        if last:
            columns.append(last)
    return columns


def _arrow(a: Box, b: Box, found: list[RelationDocument], *, is_left: bool) -> Arrow:
    x1, y1, x2, y2 = a.x + WIDTH, a.y + HEIGHT // 2, b.x - 2, b.y + HEIGHT // 2
    # Arrows converge towards the middle column, so labels are at their outer ends.
    bend = x2 - 24 if is_left else x1 + 20
    return Arrow(
        path=f"M{x1} {y1}H{bend - 16}C{bend} {y1} {bend} {y2} {bend + 16} {y2}H{x2}",
        label=", ".join(sorted({_LABELS[each["kind"]] for each in found})),
        x=x1 + 40 if is_left else x2 - 44,
        y=(y1 if is_left else y2) - 7,
        is_mandatory=any(each["mandatory"] for each in found),
    )
