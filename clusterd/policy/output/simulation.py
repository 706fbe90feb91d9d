"""Simulate the execution of a transition graph.

Scheduler rules: OUT-20..25.
"""

from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field

from clusterd.model.score import INFINITY
from clusterd.policy.output.graph import Graph, Synapse
from clusterd.policy.world.action import Action


@dataclass(frozen=True, slots=True, kw_only=True)
class Execution:
    """The result of a simulated transition."""

    fired: tuple[Synapse, ...]
    """In the order in which they are fired (OUT-25)."""
    failed: frozenset[Action] = frozenset()
    """The fired actions that failed."""
    stuck: tuple[Synapse, ...]
    """Never fired: an input is missing or cyclic (OUT-22), or a failure came first."""
    waves: dict[int, int]
    """The parallel step of each synapse id, from 1. Pseudo-actions add no step."""

    @property
    def done(self) -> tuple[Synapse, ...]:
        """The fired synapses that succeeded."""
        return tuple(each for each in self.fired if each.action not in self.failed)


def execute(graph: Graph, failing: AbstractSet[Action] = frozenset()) -> Execution:
    """Fire ready synapses in order, pass by pass, completing each at once (OUT-25).

    The actions in `failing` fail. After the first failure, only pseudo-actions and
    actions of priority INFINITY are fired (OUT-20, OUT-21).
    """
    run = _Run(failing)
    waiting = list(graph.synapses)
    while waiting:
        still = [each for each in waiting if not run.fire(each)]
        if len(still) == len(waiting):
            break
        waiting = still
    return Execution(
        fired=tuple(run.fired),
        failed=frozenset(each for each in failing if each in run.ended),
        stuck=tuple(waiting),
        waves={each.id: max(run.ended[each.action], 1) for each in run.fired},
    )


@dataclass(slots=True)
class _Run:
    failing: AbstractSet[Action]
    ended: dict[Action, int] = field(default_factory=dict)
    """The wave of each finished action."""
    fired: list[Synapse] = field(default_factory=list)
    aborted: bool = False

    def fire(self, synapse: Synapse) -> bool:
        """Fire the synapse if its inputs have succeeded; return whether it fired."""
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
