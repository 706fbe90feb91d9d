"""Correct the choice of a primary by what the log knows about earlier promotions."""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from clusterd.model.activity import may_be_active, may_be_promoted
from clusterd.model.attribute import NodeAttribute
from clusterd.model.cluster import ClusterState
from clusterd.model.data_loss import data_refusals, leaving_nodes
from clusterd.model.format_changes import OWED_RECOVERY_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.promotion import Promotion, promotion_score, score_attributes
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import FailCount
from clusterd.model.score import INFINITY
from clusterd.model.status import Status


class Correction(NamedTuple):
    """A score that is added to the promotion score of a clone on a node."""

    clone: ResourceName
    node: NodeName
    score: int
    reason: str


def corrections(state: ClusterState) -> Iterator[Correction]:
    """Yield the bans for lack of data, and the preferences for the last primary."""
    members = [each.name for each in state.members] if state.status.promotions else []
    for last in state.status.promotions:
        clone = state.configuration.top_of(last.clone)
        if not isinstance(clone, Clone):
            continue  # It is planned separately.
        for node, refusal in data_refusals(state, clone, members).items():
            yield Correction(last.clone, node, -INFINITY, refusal.reason)
        if last.node in members and (score := _preference(state.status, clone, last)):
            yield Correction(last.clone, last.node, score, "promoted last")


def failed_promotions_on(state: ClusterState, node: NodeName) -> Counter[ResourceName]:
    """Return, by clone, the failed promotions for which other nodes are preferred.

    They count while they are recent or a healthy primary can stay. Otherwise only the
    scores decide, because they tell which replica has the most data.
    """
    status, found = state.status, Counter[ResourceName]()
    for count in status.fail_counts_on(node):
        if not count.failed_promotions:
            continue
        clone = state.configuration.top_of(history_name(count.instance))
        if not isinstance(clone, Clone):
            continue
        if any((e.resource, e.node) == (clone.name, node) for e in status.moves):
            continue
        primaries = _primaries(state, clone)
        moving = {e.source for e in status.moves if e.resource == clone.name}
        staying = primaries - leaving_nodes(state, clone) - moving
        if node not in primaries and (staying or count.streak):
            found[clone.name] += count.failed_promotions
    return found


def paused_instances(state: ClusterState) -> Iterator[tuple[Clone, FailCount]]:
    """Yield the stopped instances whose delayed start would hold up a promotion.

    The scheduler promotes only after all starts, and may choose the paused instance. A
    group that still runs in part is left alone while the clone has a primary.
    """
    if state.log_format < OWED_RECOVERY_FORMAT:
        return
    for count in state.status.fail_counts:
        name = history_name(count.instance)
        clone = state.configuration.top_of(name) if count.pause else None
        if not isinstance(clone, Clone) or not clone.promotable:
            continue
        parts = [name] if clone.copies else [e.name for e in primitives_of(clone)]
        active = [
            each
            for each in parts
            if (history := state.status.of(count.node, each)) is None
            or may_be_active(history)
        ]
        if name not in active and not (active and _primaries(state, clone)):
            yield clone, count


def _primaries(state: ClusterState, clone: Clone) -> set[NodeName]:
    """Return the online nodes on which the clone is promoted and has no failure."""
    found = set()
    for member in state.members:
        known = (state.status.of(member.name, e.name) for e in primitives_of(clone))
        parts = [each for each in known if each is not None and each.last is not None]
        if (
            member.state is MemberState.ONLINE
            and any(map(may_be_promoted, parts))
            and not any(each.failure for each in parts)
        ):
            found.add(member.name)
    return found


def _preference(status: Status, clone: Clone, last: Promotion) -> int:
    """Return what the last primary needs to win ties and to outlast stale scores.

    It never makes an instance promotable that its agent does not want promoted.
    """
    own = promotion_score(clone, status.attributes_on(last.node))
    if own is None or own < 0:
        return 0
    promoted = {
        node
        for each in primitives_of(clone)
        for node in status.nodes_with(each.name)
        if (history := status.of(node, each.name)) and not history.needs_probe
        if may_be_promoted(history)
    }
    if last.node in promoted:  # The scheduler prefers it among equals.
        return max(0, _stale_score(status, clone, last, own) - own)
    others = {e.node for e in score_attributes(clone, status.attributes)} - {last.node}
    scores = (promotion_score(clone, status.attributes_on(each)) for each in others)
    return int(not promoted and own == max(scores, default=None, key=lambda e: e or 0))


def _stale_score(status: Status, clone: Clone, last: Promotion, own: int) -> int:
    """Return the highest score that has not been updated since the promotion.

    Such scores count again once the primary's own score has been lowered.
    """
    before: dict[NodeName, list[NodeAttribute]] = {}
    for each in last.scores:
        before.setdefault(each.node, []).append(each)
    if own < (promotion_score(clone, before.pop(last.node, ())) or 0):
        return 0
    stale = (
        promotion_score(clone, old) or 0
        for node, old in before.items()
        if score_attributes(clone, status.attributes_on(node)) == tuple(old)
    )
    return max(stale, default=0)
