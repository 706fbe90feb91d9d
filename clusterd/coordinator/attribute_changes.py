"""Decide when attribute changes rerun the scheduler; debounce promotion scores."""

from clusterd.model.attribute import NodeAttribute
from clusterd.model.membership import MemberState
from clusterd.model.names import history_name
from clusterd.state.activity import is_promoted
from clusterd.state.attributes import with_attributes
from clusterd.state.replicated import Replicated

DEBOUNCE = 1.0
"""Seconds without further changes after which an agent's updates are planned."""


class AttributeDebouncer:
    """Delays replanning while the agent of a promoted resource updates attributes.

    Such an agent sets the promotion scores of all instances one after another. A
    partial update must not cause a switchover, and there is no hurry while an instance
    is promoted.
    """

    def __init__(self) -> None:
        self._known: tuple[NodeAttribute, ...] = ()
        self._changing: set[str] = set()
        self.due_at: float | None = None
        """When the delayed changes take effect."""

    def state_for_planning(self, state: Replicated) -> Replicated:
        """Return the state to plan with, without the changes that are still delayed."""
        if self.due_at is not None and self._may_wait(state):
            return with_attributes(state, self._known)
        self._reset()
        self._known = _scheduler_attributes(state)
        return state

    def needs_plan(self, state: Replicated, agent: str, now: float) -> bool:
        """Tell whether a change by `agent` (empty: a user) needs a new plan now."""
        if _scheduler_attributes(state) == self._known:
            return False
        if not agent or not _has_promoted(state, agent):
            return True
        self._changing.add(agent)
        self.due_at = now + DEBOUNCE
        return False

    def is_due(self, state: Replicated, now: float) -> bool:
        """Tell whether the delay has ended and the changes need a new plan."""
        if self.due_at is None or now < self.due_at:
            return False
        self._reset()
        return _scheduler_attributes(state) != self._known

    def _may_wait(self, state: Replicated) -> bool:
        return all(_has_promoted(state, each) for each in self._changing)

    def _reset(self) -> None:
        self._changing.clear()
        self.due_at = None


def _scheduler_attributes(state: Replicated) -> tuple[NodeAttribute, ...]:
    """Return the attributes that can change a plan."""
    return tuple(e for e in state.status.attributes if e.kind.affects_scheduling)


def _has_promoted(state: Replicated, resource: str) -> bool:
    here = {e.name for e in state.members if e.state is MemberState.ONLINE}
    return any(
        each.node in here and is_promoted(each)
        for each in state.status.history.values()
        if history_name(each.instance) == resource
    )
