"""Track rolling clone updates: when to commit progress or rerun the scheduler.

An update waits for monitor results, so such a result can require a new plan.
"""

from clusterd.model.rollout import Rollout, RolloutPhase
from clusterd.model.transition import Transition
from clusterd.state.command import Command, Record, SetRollouts
from clusterd.state.replicated import Replicated


class RolloutTracker:
    """The rollouts of the latest plan.

    A successful monitor normally causes no new plan, but a rollout waits for it.
    """

    def __init__(self) -> None:
        self._planned: tuple[Rollout, ...] = ()
        self._has_monitor_result = False
        """A recurring operation has reported since the last plan was requested."""
        self._is_overwritten = False
        """The rollouts of an earlier plan were committed since then."""

    def needs_plan(self, *, is_idle: bool) -> bool:
        """Tell whether to plan again; `is_idle`: no plan or transition is running."""
        return self._is_overwritten or self._misses_result(
            self._planned, is_idle=is_idle
        )

    def _misses_result(self, rollouts: tuple[Rollout, ...], *, is_idle: bool) -> bool:
        """Tell whether a monitor result calls for a new plan now.

        A halted or paused rollout can last for days, so it interrupts no transition;
        another plan follows each transition anyway.
        """
        return self._has_monitor_result and any(
            is_idle or each.phase in (RolloutPhase.UPDATING, RolloutPhase.WAITING)
            for each in rollouts
        )

    def plan_requested(self) -> None:
        """Record that a plan is being computed from the current state."""
        self._has_monitor_result = self._is_overwritten = False

    def applied(self, command: Command) -> None:
        """Record a committed command."""
        if isinstance(command, Record):
            self._has_monitor_result |= any(each.interval for each in command.results)
        elif isinstance(command, SetRollouts):
            self._is_overwritten = command.rollouts != self._planned

    def is_outdated(self, transition: Transition) -> bool:
        """Tell whether a new plan has missed a result that its rollouts may need."""
        return self._misses_result(transition.rollouts, is_idle=not transition.actions)

    def adopt(
        self, transition: Transition, state: Replicated, wall: float
    ) -> SetRollouts | None:
        """Return the command that commits a plan's rollouts; None if none is needed."""
        self._planned = transition.rollouts
        if transition.rollouts == state.status.rollouts:
            return None
        return SetRollouts(rollouts=transition.rollouts, wall=wall)
