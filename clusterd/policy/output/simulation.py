"""Carrying a graph out in mind (06 section 2)."""

from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field

from clusterd.model.score import INFINITY
from clusterd.policy.output.graph import Graph, Synapse
from clusterd.policy.world.action import Action


@dataclass(frozen=True, slots=True, kw_only=True)
class Execution:
    """What would be done, in order, and what would wait for ever."""

    fired: tuple[Synapse, ...]
    """In the order in which they are fired (OUT-25)."""
    failed: frozenset[Action] = frozenset()
    """Those of `fired` that did not end as expected."""
    stuck: tuple[Synapse, ...]
    """Never ready: they wait for what is not done, or for each other (OUT-22), or
    what failed ended the transition before their turn (OUT-21)."""
    waves: dict[int, int]
    """Synapse id -> 1 for what can begin at once, 2 for what waits for that ... Steps
    that are only joints take no wave of their own."""

    @property
    def done(self) -> tuple[Synapse, ...]:
        """Return what ended as expected."""
        return tuple(each for each in self.fired if each.action not in self.failed)

    @property
    def complete(self) -> bool:
        """Tell whether everything is done (OUT-22)."""
        return not self.stuck


def execute(graph: Graph, failing: AbstractSet[Action] = frozenset()) -> Execution:
    """Fire ready synapses in their order, pass by pass, each ended at once.

    `failing`: what does not end as expected. After the first of them nothing new is
    begun but what completes something (OUT-20, OUT-21). Source: OUT-25.
    """
    course = _Run(failing)
    waiting = list(graph.synapses)
    while waiting:
        still = [each for each in waiting if not course.fire(each)]
        if len(still) == len(waiting):
            break
        waiting = still
    return Execution(
        fired=tuple(course.fired),
        failed=frozenset(each for each in failing if each in course.ended),
        stuck=tuple(waiting),
        waves={each.id: max(course.ended[each.action], 1) for each in course.fired},
    )


@dataclass(slots=True)
class _Run:
    failing: AbstractSet[Action]
    ended: dict[Action, int] = field(default_factory=dict)
    """With the wave of each."""
    fired: list[Synapse] = field(default_factory=list)
    aborted: bool = False

    def fire(self, synapse: Synapse) -> bool:
        """End the action if all it waits for has ended well; note its wave."""
        completes = synapse.priority >= INFINITY
        if self.aborted and not (completes or synapse.action.pseudo):
            return False
        latest = 0
        for edge in synapse.inputs:
            wave = self.ended.get(edge.first)
            if wave is None or (edge.first in self.failing and not completes):
                return False
            latest = max(latest, wave)
        self.ended[synapse.action] = latest + (not synapse.action.pseudo)
        self.fired.append(synapse)
        self.aborted = self.aborted or synapse.action in self.failing
        return True
