"""Decide when attribute changes rerun the scheduler; debounce promotion scores."""

from dataclasses import replace

from clusterd.coordinator.attribute_readers import attribute_readers
from clusterd.model.attribute import NodeAttribute
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import MemberState
from clusterd.model.names import history_name
from clusterd.state.activity import is_promoted

DEBOUNCE = 1.0
"""Seconds without further changes after which an agent's updates are planned."""
DEBOUNCE_MAX = 10.0
"""Seconds after which they are planned anyway: the delay hides every attribute."""


class AttributeDebouncer:
    """Delays replanning while the agent of a promoted resource updates attributes.

    Such an agent sets the promotion scores of all instances one after another. A
    partial update must not cause a switchover, and there is no hurry while an instance
    is promoted. Each `state` is the input of the main plan.
    """

    def __init__(self) -> None:
        self._known: tuple[NodeAttribute, ...] = ()
        self._nodes: set[str] = set()
        """The nodes of the last plan; "" stands for the cluster."""
        self._changing: set[str] = set()
        self._began_at = 0.0
        self.due_at: float | None = None
        """When the delayed changes take effect."""

    def state_for_planning(self, state: ClusterState) -> ClusterState:
        """Return the state to plan with, without the changes that are still delayed."""
        if self.due_at is not None and self._may_wait(state):
            # A remote member that enters the plan now needs its labels.
            added = (e for e in state.status.attributes if e.node not in self._nodes)
            attributes = tuple(sorted((*self._known, *added), key=lambda e: e.node))
            return replace(state, status=replace(state.status, attributes=attributes))
        self._reset()
        self._known = _scheduler_attributes(state)
        self._nodes = {
            "",
            *(e.name for e in state.members),
            *(e.node for e in self._known),
        }
        return state

    def needs_plan(self, state: ClusterState, agent: str, now: float) -> bool:
        """Tell whether a change by `agent` (empty: a user) needs a new plan now."""
        if not self._has_changed(state):
            return False
        if not agent or not _has_promoted(state, agent):
            return True
        self._changing.add(agent)
        if self.due_at is None:
            self._began_at = now
        self.due_at = min(now + DEBOUNCE, self._began_at + DEBOUNCE_MAX)
        return False

    def is_due(self, now: float) -> bool:
        """Tell whether the delay has ended."""
        return self.due_at is not None and now >= self.due_at

    def end_delay(self, state: ClusterState) -> bool:
        """End the delay; tell whether the changes need a new plan."""
        self._reset()
        return self._has_changed(state)

    def _has_changed(self, state: ClusterState) -> bool:
        readers = attribute_readers(state.configuration, state.status.holds)
        return readers.read(state.status.attributes) != readers.read(self._known)

    def _may_wait(self, state: ClusterState) -> bool:
        return all(_has_promoted(state, each) for each in self._changing)

    def _reset(self) -> None:
        self._changing.clear()
        self.due_at = None


def _scheduler_attributes(state: ClusterState) -> tuple[NodeAttribute, ...]:
    """Return the attributes that are visible to the scheduler."""
    return tuple(e for e in state.status.attributes if e.kind.affects_scheduling)


def _has_promoted(state: ClusterState, resource: str) -> bool:
    here = {e.name for e in state.members if e.state is MemberState.ONLINE}
    return any(
        each.node in here and is_promoted(each)
        for each in state.status.history.values()
        if history_name(each.instance) == resource
    )
