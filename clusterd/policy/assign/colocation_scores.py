"""Add the node scores of colocated resources to those of the resource they follow.

Scores are plain dicts here, because large clusters spend most of their time in this
module. Weights are 32-bit floats, rounded after every operation as in Pacemaker
(PLC-4).

Scheduler rules: PLC-56..61.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Flag, auto
from math import trunc
from struct import Struct

from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.assign.colocation_lists import has_influence, this_with, with_this
from clusterd.policy.assign.node_attributes import colocation_value
from clusterd.policy.assign.nodes import any_avail
from clusterd.policy.unpack.locations import apply_location
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World

_FLOAT = Struct("f")
Scores = dict[Node, int]
_MARKER = -100 * INFINITY
"""Lower than any score; marks a positive score that became negative (PLC-61)."""


class MergeMode(Flag):
    """Options for merging scores (PLC-56, PLC-57)."""

    NONE = 0
    ACTIVE = auto()
    """Undo a merge that leaves no available node."""
    NONNEG = auto()
    """Do not let a score that was positive become negative."""
    THIS_WITH = auto()
    """Follow primaries instead of dependents (PLC-29)."""


@dataclass(slots=True, kw_only=True)
class Merge:
    """The resource that scores are merged into, and the options."""

    w: World
    target: Resource
    mode: MergeMode


def merge_dependent(w: World, c: Colocation, resource: Resource) -> None:
    """Merge the dependent's preferences into `resource`, given influence (PLC-56)."""
    if not has_influence(c):
        return
    mode = MergeMode.ACTIVE | (
        MergeMode.NONNEG if resource.is_clone else MergeMode.NONE
    )
    merge_into(w, resource, c, mode)


def merge_into(w: World, resource: Resource, c: Colocation, mode: MergeMode) -> None:
    """Merge the preferences of the dependent of `c` into the scores of `resource`."""
    before = resource.table.scores
    merge = Merge(w=w, target=resource, mode=mode)
    after = merge_scores(merge, c.dependent, before, c, factor_of(c.score))
    if after is before:
        return
    if w.trail:
        _note(resource, before, after, c)
    resource.table.scores = after


def factor_of(score: int) -> float:
    """Return the factor of a colocation's score."""
    return f32(score / INFINITY)


def f32(value: float) -> float:
    """Round to the nearest 32-bit float."""
    rounded: float = _FLOAT.unpack(_FLOAT.pack(value))[0]
    return rounded


def _note(resource: Resource, before: Scores, after: Scores, c: Colocation) -> None:
    why = Label(f"colocation of {c.dependent.id}", "PLC-56")
    for node, score in after.items():
        if score != before[node]:
            added = score if score <= -INFINITY else score - before[node]
            resource.score_parts.append((node, why, added, c.id))


def scratch_scores(w: World, resource: Resource) -> Scores:
    """Return a copy of its scores, merged with those of its primaries (PLC-29)."""
    source = _representative(resource, MergeMode.THIS_WITH)
    merge = Merge(w=w, target=source, mode=MergeMode.THIS_WITH)
    if source.merging:
        return source.table.scores
    source.merging = True
    try:
        work = dict(source.table.scores)
        return _follow(merge, source, work, 1.0) if any_avail(work) else work
    finally:
        source.merging = False


def _representative(source: Resource, mode: MergeMode) -> Resource:
    """Return a group's first member, or its last for THIS_WITH (PLC-77)."""
    if not source.is_group:
        return source
    return source.children[-1 if MergeMode.THIS_WITH in mode else 0]


def _follow(merge: Merge, source: Resource, work: Scores, factor: float) -> Scores:
    """Recurse into the dependents of `source`, or its primaries for THIS_WITH."""
    deeper = Merge(w=merge.w, target=merge.target, mode=merge.mode | MergeMode.ACTIVE)
    if MergeMode.THIS_WITH in merge.mode:
        for c in this_with(source):
            work = merge_scores(
                deeper, c.primary, work, c, nested_factor(factor, c.score)
            )
        return work
    for c in with_this(source):
        if has_influence(c):
            work = merge_scores(
                deeper, c.dependent, work, c, nested_factor(factor, c.score)
            )
    return work


def nested_factor(factor: float, score: int) -> float:
    """Return the factor of a colocation reached through one with `factor`."""
    return f32(f32(factor * score) / INFINITY)


def merge_scores(
    merge: Merge, source: Resource, scores: Scores, c: Colocation, factor: float
) -> Scores:
    """Return `scores` merged with those of `source` and its dependents (PLC-57).

    If the merge is rejected, the original `scores` object is returned.
    """
    source = _representative(source, merge.mode)
    if source.merging:
        return scores
    source.merging = True
    try:
        work = _add_preferences(merge, source, scores, c, factor)
        if any_avail(work):
            return _finish(merge, _follow(merge, source, work, factor))
        if MergeMode.ACTIVE in merge.mode:
            return scores
        return _finish(merge, work)
    finally:
        source.merging = False


def _add_preferences(
    merge: Merge, source: Resource, scores: Scores, c: Colocation, factor: float
) -> Scores:
    """Return a copy of `scores` with the weighted scores added (PLC-58..61)."""
    work = dict(scores)
    best = _best_scores(merge, source, scores, c)
    nonneg = MergeMode.NONNEG in merge.mode
    repels = factor < 0
    ignored_below = (
        c.primary.stickiness if repels and _has_one_allowed_node(c) else INFINITY
    )
    for node, old in scores.items():
        score = best.get(node, -INFINITY)
        if score == 0 or old == _MARKER or (repels and 0 < -score <= ignored_below):
            continue
        new = add_scores(weighted(factor, score), old)
        if not nonneg or new >= 0 or old < 0:
            work[node] = new
        elif old > 0:
            work[node] = _MARKER
    return work


def _best_scores(
    merge: Merge, source: Resource, nodes: Iterable[Node], c: Colocation
) -> Scores:
    """Map each node to the best score of `source` at the same attribute value.

    A node without a match counts as -INFINITY (PLC-58). Names are unique, so `#uname`
    without remote nodes takes a fast path in which each node matches only itself.
    """
    scores = _scores_with_group(merge.w, source, c)
    if c.attribute == "#uname" and not merge.w.has_remote_nodes:
        return {node: score for node, score in scores.items() if node.avail}
    by_value: dict[str | None, int] = {}
    for node, score in scores.items():
        if node.avail:
            value = colocation_value(source, node, c.attribute)
            by_value[value] = max(by_value.get(value, -INFINITY), score)
    return {
        node: by_value.get(colocation_value(merge.target, node, c.attribute), -INFINITY)
        for node in nodes
    }


def _scores_with_group(w: World, source: Resource, c: Colocation) -> Scores:
    """Return the scores of `source` (PLC-58).

    If the constraint names a group member other than the first, the group's location
    constraints are included.
    """
    group = source.parent
    named = c.explicit and source is c.dependent and group is not None
    if not named or group is None or not group.is_group or source is group.children[0]:
        return source.table.scores
    table, trail = source.table, w.trail
    source.table, w.trail = table.copy(), False
    for location in reversed(group.locations):
        apply_location(w, source, location)
    scores = source.table.scores
    source.table, w.trail = table, trail
    return scores


def _has_one_allowed_node(c: Colocation) -> bool:
    """Return whether the dependent has influence and one allowed node (PLC-59)."""
    if not has_influence(c):
        return False
    return sum(1 for score in c.dependent.table.scores.values() if score >= 0) == 1


def weighted(factor: float, score: int) -> int:
    """Return `score` times `factor`, rounded half away from zero (PLC-60).

    A non-zero score never gives 0: it gives 1 with the sign of the factor.
    """
    if factor == 1.0:
        return score
    product = f32(factor * score)
    delta = trunc(product - 0.5) if product < 0 else trunc(product + 0.5)
    if delta == 0 and score != 0:
        return 1 if factor > 0 else -1
    return delta


def _finish(merge: Merge, work: Scores) -> Scores:
    """Turn markers into the smallest positive score."""
    if MergeMode.NONNEG in merge.mode:
        for node, score in work.items():
            if score == _MARKER:
                work[node] = 1
    return work
