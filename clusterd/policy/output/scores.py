"""Format allocation and promotion scores like `crm_simulate -s`.

Scheduler rules: OUT-50, OUT-51.
"""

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
    """Append the current scores of `resource` and its descendants (OUT-50).

    `func` is the line prefix that Pacemaker uses, such as `pcmk__group_assign`. Removed
    resources and their descendants are skipped.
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
    """Append an instance's promotion score on its assigned `node` (OUT-51)."""
    if w.score_lines is None:
        return
    place = f"on {node.name}" if node is not None else "(inactive)"
    score = format_score(resource.promotion_priority)
    w.score_lines.append(f"{resource.id} promotion score {place}: {score}")
