"""What if: would it move when a node goes down, or comes back."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from clusterd.policy.decide import Decision
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.durations import Durations
from clusterd.policy.explain.report import resources_named
from clusterd.policy.explain.timeline import interruptions, simulate_execution, timeline
from clusterd.policy.output.locations import current_locations, locations_after
from clusterd.policy.world.enums import NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

SCENARIOS_MAX = 6
"""Each costs a whole decision; nobody reads more of them anyway."""
SCORES_MAX = 200_000
"""Scores of all decisions together: a few seconds. One question is always asked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Departure:
    """Where one instance is now and where it would be; nowhere: empty."""

    instance: str
    now: tuple[str, ...]
    then: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIf:
    """What would become of a resource.

    `seconds`: how long it would not serve; None: it would not come back, or it does
    not move. `is_known`: all steps were measured, else it takes longer.
    """

    change: NodeChange
    node: str
    moves: tuple[Departure, ...]
    seconds: float | None
    is_known: bool
    serves: bool
    """It still serves in the end, wherever."""
    has_quorum: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class HypotheticalDecision:
    """What would be decided after something happened, and the words for it."""

    decision: Decision
    describer: Describer


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIfAnalysis:
    """Asks what would become of resources; `imagine` decides after an event."""

    decision: Decision
    durations: Durations
    imagine: Callable[[NodeEvent], HypotheticalDecision]

    def analyze(self, name: str) -> Iterator[WhatIf]:
        """Yield what the loss of each of its nodes would do, and each return.

        Raises NoSuchThing.
        """
        named = resources_named(self.decision.world, name)
        leaves = [leaf for each in named for leaf in each.leaves()]
        events = list(self._events(leaves))
        w = self.decision.world
        affordable = SCORES_MAX // max(1, len(w.nodes) * len(w.by_id))
        limit = max(1, min(SCENARIOS_MAX, affordable))
        yield from (self._simulate(name, each) for each in events[:limit])

    def _events(self, leaves: list[Resource]) -> Iterator[NodeEvent]:
        w = self.decision.world
        homes = {node for leaf in leaves for node in _cluster_nodes(leaf)}
        for node in w.nodes:
            if node in homes and node.online and not node.unclean:
                yield NodeEvent(change=NodeChange.FAIL, node=node.name)
        for node in w.nodes:
            if not node.online and node.kind is NodeKind.CLUSTER:
                yield NodeEvent(change=NodeChange.UP, node=node.name)

    def _simulate(self, name: str, event: NodeEvent) -> WhatIf:
        imagined = self.imagine(event)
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
        return WhatIf(
            change=event.change,
            node=event.node,
            moves=tuple(
                Departure(
                    instance=describer.name(leaf),
                    now=tuple(node.name for node in before[leaf]),
                    then=tuple(node.name for node in after[leaf]),
                )
                for leaf in before
                if leaf in leaves and list(before[leaf]) != list(after[leaf])
            ),
            seconds=max(seconds, default=None),
            is_known=all(each.is_known for each in broken),
            serves=all(each.seconds is not None for each in broken),
            has_quorum=w.quorate,
        )


def _cluster_nodes(leaf: Resource) -> list[Node]:
    """Return the nodes it is on or is to be on; of a guest the node it is on."""
    places = dict.fromkeys(leaf.active)
    if leaf.assigned_node is not None:
        places[leaf.assigned_node] = None
    return [node for node in places if node.kind is NodeKind.CLUSTER]
