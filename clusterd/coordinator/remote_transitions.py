"""Execute the plans of separately planned remote members, each at its own pace.

A batch's transition is split by node. A slow or failing member therefore delays no
other, and an unexpected result ends only its own part.
"""

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass

from clusterd.coordinator.effects import Effect, Propose
from clusterd.coordinator.progress import (
    BATCH_DELAY_RANGE,
    COMMIT_TIMEOUT,
    FEW_IN_FLIGHT,
    TransitionProgress,
    decisions_of,
)
from clusterd.model.configuration import Properties
from clusterd.model.history import Decision
from clusterd.model.names import NodeName
from clusterd.model.result import OperationResult
from clusterd.model.transition import Action, Transition
from clusterd.state.command import Intend

OPERATIONS_PER_ENTRY = 64
"""Fewer than for the main plan, whose entries must not queue behind these."""

Dispatch = Callable[
    [TransitionProgress, list[Action], tuple[Decision, ...]],
    tuple[list[Effect], Intend],
]
"""Marks actions as dispatched; returns other effects, and their operations."""


@dataclass(frozen=True, slots=True)
class _Proposal:
    """The one dispatch that is not committed yet."""

    transition: str
    nodes: frozenset[NodeName]
    at: float


class RemoteTransitions:
    """The unfinished actions of each remote member."""

    def __init__(self) -> None:
        self._active: dict[NodeName, TransitionProgress] = {}
        self._ready: dict[NodeName, None] = {}
        """The members that may have an action to dispatch."""
        self._summaries: dict[NodeName, tuple[Decision, ...]] = {}
        """The history lines that go with a member's first dispatch."""
        self._overdue_at: dict[NodeName, float] = {}
        """When the results of a member's latest dispatch should have arrived."""
        self._proposal: _Proposal | None = None
        self._not_before = 0.0
        self.due_at: float | None = None
        """When the current batching delay ends."""

    @property
    def is_idle(self) -> bool:
        """Whether no action is unfinished and no dispatch is uncommitted."""
        return not self._active and self._proposal is None

    @property
    def uncommitted(self) -> Collection[NodeName]:
        """The members for which a plan made now would repeat operations."""
        return self._proposal.nodes if self._proposal else ()

    def start(
        self, name: str, transition: Transition, nodes: Iterable[NodeName]
    ) -> None:
        """Begin to execute the actions of these members."""
        for node in nodes:
            actions = tuple(each for each in transition.actions if each.node == node)
            if not actions:
                continue
            summary = tuple(
                e for e in transition.summary if node in (e.source, e.target)
            )
            own = Transition(index=transition.index, actions=actions, summary=summary)
            self._active[node] = TransitionProgress(name, own)
            self._summaries[node] = tuple(decisions_of(own))
            self._ready[node] = None

    def abandon(self, node: NodeName) -> None:
        """Dispatch no further action of this member's plan."""
        self._active.pop(node, None)
        self._ready.pop(node, None)
        self._overdue_at.pop(node, None)
        self._summaries.pop(node, None)

    def abandon_all(self) -> None:
        """Dispatch no further action of any plan."""
        self._active, self._ready, self._summaries = {}, {}, {}

    def needs_plan_after(self, result: OperationResult) -> bool:
        """Record a result; tell whether it was unexpected, or the last of its plan."""
        progress = self._active.get(result.node)
        if progress is None:
            return result.is_failure or not result.interval
        self._ready[result.node] = None
        return not progress.record_result(result) or progress.is_finished

    def is_own(self, command: Intend) -> bool:
        """Tell whether this is the uncommitted dispatch."""
        proposal = self._proposal
        return proposal is not None and proposal.transition == command.transition

    def committed(self) -> list[NodeName]:
        """Record the commit of the dispatch; return the members that it finished."""
        nodes, self._proposal = self.uncommitted, None
        active = self._active
        return sorted(e for e in nodes if e in active and active[e].is_finished)

    def pop_overdue(self, now: float) -> list[NodeName]:
        """Return the members whose dispatch or result has not been committed in time.

        A member that withholds a result must not use up the `batch-limit`.
        """
        found = {node for node, due in self._overdue_at.items() if due <= now}
        for node in found:
            del self._overdue_at[node]
        found &= self._active.keys()
        if self._proposal is not None and now - self._proposal.at >= COMMIT_TIMEOUT:
            found |= self._proposal.nodes
            self._proposal = None
        return sorted(found)

    def dispatch(self, now: float, limits: Properties, send: Dispatch) -> list[Effect]:
        """Propose the ready actions of as many members as one log entry takes."""
        self.due_at = None
        if self._proposal is not None or not self._ready:
            return []
        if now < self._not_before and len(self._active) > FEW_IN_FLIGHT:
            self.due_at = self._not_before
            return []
        room = OPERATIONS_PER_ENTRY
        if limits.batch_limit:
            in_flight = sum(each.in_flight for each in self._active.values())
            room = min(room, limits.batch_limit - in_flight)
        effects: list[Effect] = []
        parts: dict[NodeName, Intend] = {}
        summarized: str | None = None
        for node in list(self._ready):
            progress = self._active[node]
            if room <= 0:
                break
            if summary := self._summaries.get(node, ()):
                if summarized not in (None, progress.name):
                    continue  # The history lines of an entry have one transition id.
                summarized = progress.name
            actions = progress.runnable(limits.node_action_limit, room)
            if not actions:
                del self._ready[node]
                continue
            room -= len(actions)
            others, intend = send(progress, actions, summary)
            effects += others
            parts[node] = intend
            self._summaries.pop(node, None)
            for each in intend.operations:
                due = now + each.start_delay + each.timeout + COMMIT_TIMEOUT
                self._overdue_at[node] = max(due, self._overdue_at.get(node, due))
        if not parts:
            return effects
        intend = _merged(list(parts.values()), summarized)
        self._proposal = _Proposal(intend.transition, frozenset(parts), now)
        self._not_before = now + BATCH_DELAY_RANGE[0]
        return [*effects, Propose(command=intend)]


def _merged(parts: list[Intend], transition: str | None) -> Intend:
    return Intend(
        operations=tuple(e for part in parts for e in part.operations),
        cancels=tuple(e for part in parts for e in part.cancels),
        planned_at=min(part.planned_at for part in parts),
        transition=transition or parts[0].transition,
        summary=tuple(line for part in parts for line in part.summary),
        decisions=tuple(e for part in parts for e in part.decisions),
        wall=parts[0].wall,
    )
