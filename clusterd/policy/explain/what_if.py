"""Predict what happens to a resource if its node fails or an offline node returns."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from clusterd.policy.decide import Decision
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.durations import Durations
from clusterd.policy.explain.report import resources_named
from clusterd.policy.explain.timeline import interruptions, simulate_execution, timeline
from clusterd.policy.output.locations import (
    Locations,
    current_locations,
    locations_after,
)
from clusterd.policy.world.enums import NodeKind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

SCENARIOS_MAX = 6
"""Scenarios per resource; each costs a full scheduler run."""
SCORES_MAX = 200_000
"""The score budget of all scenarios (a few seconds). At least one always runs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Departure:
    """An instance's current and predicted nodes; empty if it is not running."""

    instance: str
    now: tuple[str, ...]
    then: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIf:
    """The predicted effect of one node event on a resource.

    `seconds` is the downtime; None if it would not come back or does not move. Unless
    `is_known`, a step was never measured and this is a lower bound.
    """

    change: NodeChange
    node: str
    moves: tuple[Departure, ...]
    seconds: float | None
    is_known: bool
    serves: bool
    """It is running on some node afterwards."""
    has_quorum: bool
    promoted: tuple[str, ...] | None = None
    """The nodes of the promoted instances afterwards; None if they do not change."""
    needs_retry: bool = False
    """This outcome needs a successful retry on a node where a resource has failed."""
    confirm_off: tuple[str, ...] = ()
    """The nodes that an operator must first confirm to be off."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HypotheticalDecision:
    """The scheduler's decision after a hypothetical event, and its describer."""

    decision: Decision
    describer: Describer
    after_retries: "HypotheticalDecision | None" = None
    """The decision once the cluster has lifted bans to retry; None if it lifts none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIfAnalysis:
    """Runs what-if scenarios; `imagine` runs the scheduler after an event."""

    decision: Decision
    durations: Durations
    imagine: Callable[[NodeEvent], HypotheticalDecision]
    describer: Describer | None = None
    """Describes `decision`, for the current names of instances."""

    def analyze(self, name: str) -> Iterator[WhatIf]:
        """Yield the effect of losing each of its nodes, and of each node's return.

        Raises UnknownObjectError.
        """
        named = resources_named(self.decision.world, name)
        leaves = [leaf for each in named for leaf in each.leaves()]
        events = list(self._events(leaves))
        w = self.decision.world
        affordable = SCORES_MAX // max(1, len(w.nodes) * len(w.by_id))
        limit = max(1, min(SCENARIOS_MAX, affordable))
        yield from (self._predict(name, each) for each in events[:limit])

    def _events(self, leaves: list[Resource]) -> Iterator[NodeEvent]:
        w = self.decision.world
        nodes = {node for leaf in leaves for node in _cluster_nodes(leaf)}
        for node in w.nodes:
            if node in nodes and node.online and not node.unclean:
                yield NodeEvent(change=NodeChange.FAIL, node=node.name)
        for node in w.nodes:
            if not node.online and node.kind is NodeKind.CLUSTER:
                yield NodeEvent(change=NodeChange.UP, node=node.name)

    def _current_name(self, leaf: Resource) -> str | None:
        """Return today's name of an instance that a node failure renumbers (HIS-21)."""
        if self.describer is None or not leaf.removed:
            return None
        nodes = {node.name for node in leaf.active}
        names = (
            self.describer.name(each)
            for top in self.decision.world.resources
            for each in top.leaves()
            if each.base_id == leaf.base_id
            and any(node.name in nodes for node in each.active)
        )
        return next(names, None)

    def _predict(self, name: str, event: NodeEvent) -> WhatIf:
        imagined = self.imagine(event)
        first = self._simulate(name, event, imagined)
        if imagined.after_retries is None:
            return first
        later = self._simulate(name, event, imagined.after_retries)
        if later.moves == first.moves:
            return first
        return replace(later, needs_retry=True, is_known=False)  # A pause may precede.

    def _simulate(
        self, name: str, event: NodeEvent, imagined: HypotheticalDecision
    ) -> WhatIf:
        decision, describer = imagined.decision, imagined.describer
        w = decision.world
        execution = simulate_execution(decision, describer)
        before = current_locations(w)
        after = locations_after(before, [each.action for each in execution.done])
        leaves = {leaf for each in resources_named(w, name) for leaf in each.leaves()}
        tops = {leaf.top for leaf in leaves}
        broken = [
            each
            for each in interruptions(
                timeline(execution, self.durations), before, after
            )
            if each.resource in leaves or each.resource in tops
        ]
        seconds = [each.seconds for each in broken if each.seconds is not None]
        promoted = _promoted_nodes(leaves, after)
        is_failover = promoted != _promoted_nodes(leaves, before)
        return WhatIf(
            change=event.change,
            node=event.node,
            moves=tuple(
                Departure(
                    instance=self._current_name(leaf) or describer.name(leaf),
                    now=tuple(node.name for node in before[leaf]),
                    then=tuple(node.name for node in after[leaf]),
                )
                for leaf in before
                if leaf in leaves and list(before[leaf]) != list(after[leaf])
            ),
            seconds=max(seconds, default=None),
            is_known=all(each.is_known for each in broken),
            # A promotable clone counts as down once it loses its promoted instance.
            serves=any(after.get(leaf) for leaf in leaves)
            if is_failover
            else all(each.seconds is not None for each in broken),
            has_quorum=w.quorate,
            promoted=promoted if is_failover else None,
            confirm_off=tuple(
                sorted({n for each in broken for n in each.confirmations})
            ),
        )


def _promoted_nodes(leaves: set[Resource], locations: Locations) -> tuple[str, ...]:
    names = {
        node.name
        for leaf in leaves
        for node, role in locations.get(leaf, {}).items()
        if role is Role.PROMOTED
    }
    return tuple(sorted(names))


def _cluster_nodes(leaf: Resource) -> list[Node]:
    """Return the cluster nodes on which it is active or to which it is assigned."""
    places = dict.fromkeys(leaf.active)
    if leaf.assigned_node is not None:
        places[leaf.assigned_node] = None
    return [node for node in places if node.kind is NodeKind.CLUSTER]
