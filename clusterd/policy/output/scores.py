"""Scores as lines of text: why everything is where it is (OUT-50, OUT-51)."""

from clusterd.model.score import INFINITY
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def format_score(score: int) -> str:
    """Return the number, or INFINITY with its sign."""
    if score >= INFINITY:
        return "INFINITY"
    if score <= -INFINITY:
        return "-INFINITY"
    return str(score)


def print_scores(w: World, func: str, resource: Resource) -> None:
    """Note the tables of `resource` and of all below it as they are now (OUT-50).

    `func` names the phase: pcmk__primitive_assign, pcmk__group_assign ... Removed
    resources and what is below them are left out.
    """
    if w.score_lines is None or resource.removed:
        return
    w.score_lines.extend(
        f"{func}: {resource.id} allocation score on {node.name}: {format_score(score)}"
        for node, score in resource.table.scores.items()
    )
    for child in resource.children:
        print_scores(w, func, child)


def print_promotion(w: World, resource: Resource, node: Node | None) -> None:
    """Note the promotion score of an instance; `node`: its assigned one (OUT-51)."""
    if w.score_lines is None:
        return
    place = f"on {node.name}" if node is not None else "(inactive)"
    score = format_score(resource.promotion_priority)
    w.score_lines.append(f"{resource.id} promotion score {place}: {score}")
