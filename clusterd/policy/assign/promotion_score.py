"""Read the promotion scores that agents set as node attributes.

Scheduler rules: PLC-110..112.
"""

from typing import NamedTuple

from clusterd.model.score import add_scores
from clusterd.policy.assign.node_attributes import attribute_of
from clusterd.policy.unpack.values import parse_score
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World


class PromotionScore(NamedTuple):
    """A promotion score; `default` means that none is set or applies."""

    value: int
    default: bool


def promotion_score(w: World, instance: Resource, node: Node) -> PromotionScore:
    """Return the promotion score of an instance on a node (PLC-110, PLC-111).

    Of a cloned group it is the sum over the members.
    """
    if instance.is_collective:
        scores = [promotion_score(w, child, node) for child in instance.children]
        total = sum(score.value for score in scores)
        return PromotionScore(total, all(score.default for score in scores))
    if not _applies(instance, node):
        return PromotionScore(0, default=True)
    text = _attribute(w, instance, node)
    if text is None:
        return PromotionScore(0, default=True)
    return PromotionScore(parse_score(w, text, 0), default=False)


def add_promotion_scores(w: World, clone: Resource) -> None:
    """Add positive promotion scores to the instances' node scores, once (PLC-112)."""
    if clone.promotion_scores_added:
        return
    clone.promotion_scores_added = True
    for instance in clone.children:
        scores = instance.table.scores
        for node in scores:
            if not node.avail:
                continue
            score = promotion_score(w, instance, node).value
            if score <= 0:
                continue
            scores[node] = add_scores(scores[node], score)
            instance.priority = max(instance.priority, score)
            if w.trail:
                why = Label("promotion score", "PLC-112")
                instance.score_parts.append((node, why, score, ""))


def _attribute(w: World, leaf: Resource, node: Node) -> str | None:
    """Return the value of the `master-NAME` attribute (PLC-110)."""
    name = leaf.history_id or leaf.id
    current = _uses_current_host(leaf)
    text = attribute_of(w, leaf, node, f"master-{name}", current=current)
    if text is None and not leaf.unique:
        name = leaf.id.partition(":")[0]
        text = attribute_of(w, leaf, node, f"master-{name}", current=current)
    return text


def _uses_current_host(leaf: Resource) -> bool:
    """Return whether to read the container's current host, not the assigned one."""
    return not leaf.assigned


def _applies(leaf: Resource, node: Node) -> bool:
    """Return whether the node's promotion score applies to this instance (PLC-111)."""
    if leaf.table.scores.get(node, -1) < 0:
        return False
    if node in leaf.active or node in leaf.probed:
        return True
    if not leaf.active and not leaf.probed:
        return True
    return not leaf.unique and _clone_is_known_inactive(leaf, node)


def _clone_is_known_inactive(leaf: Resource, node: Node) -> bool:
    """Return whether no instance is active on the node, and that is known."""
    twins = [
        each for each in leaf.top_below_bundle.leaves() if each.base_id == leaf.base_id
    ]
    if any(node in each.active for each in twins):
        return False
    return any(node in each.probed for each in twins)
