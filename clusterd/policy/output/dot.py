"""Render the transition graph in Graphviz dot format.

Scheduler rules: OUT-56.
"""

from collections.abc import Iterator

from clusterd.policy.output.naming import display_name
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.order_flags import LOAD_SAME_NODE
from clusterd.policy.world.world import World


def dot_lines(w: World) -> Iterator[str]:
    """Yield the dot lines: scheduled actions in green, blocked ones in red.

    Edges used as inputs are bold and the others dashed. Call this after the summary,
    whose lookups assign a node to some actions.
    """
    yield ' digraph "g" {'
    names = {each: display_name(each) for each in w.actions if _shown(each)}
    for action, name in names.items():
        yield _node_line(action, name)
    for action in w.actions:
        yield from _edge_lines(action, names)
    yield "}"


def _shown(action: Action) -> bool:
    if action.in_graph:
        return True
    unmanaged = action.resource is not None and not action.resource.managed
    return action.required and not unmanaged


def _node_line(action: Action, name: str) -> str:
    style, color = ("bold", "green") if action.in_graph else ("dashed", "red")
    font = "orange" if action.pseudo else "black"
    return f'"{name}" [ style={style} color="{color}" fontcolor="{font}"]'


def _edge_lines(then: Action, names: dict[Action, str]) -> Iterator[str]:
    for edge in _merged(then):
        style = _style(edge, names)
        if style:
            first = names.get(edge.first) or display_name(edge.first)
            last = names.get(then) or display_name(then)
            yield f'"{first}" -> "{last}" [ style = {style}]'


def _style(edge: Edge, names: dict[Action, str]) -> str:
    if edge.used:
        return "bold"
    hidden = edge.first not in names or edge.then not in names
    if hidden or edge.flags in (0, LOAD_SAME_NODE):
        return ""
    return "dashed"


def _merged(then: Action) -> list[Edge]:
    """Merge the edges that have the same `first` action (ORD-82)."""
    merged: dict[Action, Edge] = {}
    for edge in then.before:
        known = merged.get(edge.first)
        if known is None:
            merged[edge.first] = Edge(edge.first, then, edge.flags, used=edge.used)
        else:
            known.flags |= edge.flags
            known.used = known.used or edge.used
    return list(merged.values())
