"""Exponential backoff between fencings of one node, to prevent fence loops."""

from collections.abc import Iterable

from clusterd.fencing.settings import Settings
from clusterd.model.fencing import Fencing, FencingState
from clusterd.model.names import NodeName

_MAX_HISTORY = 32


class Backoff:
    """The recent fencing attempts per node, on the fencer's clock."""

    def __init__(self) -> None:
        self._ends: dict[NodeName, list[tuple[float, bool]]] = {}

    def load_history(self, past: Iterable[Fencing], now: float, wall: float) -> None:
        """Load past fencings from the log.

        One that a wrong clock has dated in the future counts as having just ended.
        """
        for each in past:
            if each.stops_resources and not each.is_pending:
                age = max(0.0, wall - each.ended_wall)
                self.record(each.target, now - age, each.state)

    def record(self, target: NodeName, ended: float, state: FencingState) -> None:
        """Record a finished fencing; a withdrawn one does not count."""
        if state is FencingState.WITHDRAWN:
            return
        ends = self._ends.setdefault(target, [])
        ends.append((ended, state is FencingState.SUCCEEDED))
        ends.sort()
        del ends[:-_MAX_HISTORY]

    def clear_failures(self) -> None:
        """Forget failed attempts, because the devices have changed."""
        for ends in self._ends.values():
            ends[:] = [each for each in ends if each[1]]

    def reset(self, target: NodeName) -> None:
        """Forget a node's attempts, because an operator has dealt with it."""
        self._ends.pop(target, None)

    def not_before(self, target: NodeName, now: float, settings: Settings) -> float:
        """Return the earliest time at which the node may be fenced, at least `now`."""
        recent = self._recent(target, now, settings)
        if not recent:
            return now
        doublings = min(len(recent) - 1, _MAX_HISTORY)
        wait = min(settings.backoff_first * 2.0**doublings, settings.backoff_longest)
        return max(now, recent[-1] + wait)

    def hold(
        self, target: NodeName, now: float, settings: Settings
    ) -> tuple[float, str]:
        """Return `not_before` and the reason for the delay, or "" without one."""
        until = self.not_before(target, now, settings)
        return until, self.reason(target, now, settings) if until > now else ""

    def reason(self, target: NodeName, now: float, settings: Settings) -> str:
        """Describe the delay for the operator."""
        recent = self._recent(target, now, settings)
        until = self.not_before(target, now, settings)
        times = "once" if len(recent) == 1 else f"{len(recent)} times"
        return (
            f"fencing delayed by {until - now:.0f} s: fencing of {target} was already"
            f" attempted {times} in the last {settings.backoff_window / 60:.0f} min;"
            f" `clusterctl node fence {target}` skips the delay"
        )

    def _recent(self, target: NodeName, now: float, settings: Settings) -> list[float]:
        ends = self._ends.get(target, [])
        return [at for at, _ in ends if now - at < settings.backoff_window]
