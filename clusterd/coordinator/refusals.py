"""Pause planning while the log keeps rejecting the planned operations."""

REFUSED_MAX = 3
"""Consecutive dispatches with rejected operations before planning pauses."""
REFUSED_BACKOFF = 1.0
"""Seconds to pause at least; a rejected plan would otherwise repeat in a busy loop."""
REFUSED_RETRY = 300.0
"""Seconds to pause if nothing changes, since equal input gives the same plan."""


class RefusalBackoff:
    """Counts rejected dispatches, and tells when the next plan may be requested."""

    def __init__(self) -> None:
        self._count = 0
        self._refused_at = 0.0
        self._has_changed = False

    @property
    def is_repeated(self) -> bool:
        """Whether the latest dispatches were all rejected."""
        return self._count >= REFUSED_MAX

    def plan_requested(self) -> None:
        """Record that a plan is made from the current state."""
        self._has_changed = False

    def state_changed(self) -> None:
        """Record that another plan could differ from the latest one."""
        self._has_changed = True

    def count(self, now: float, *, is_refused: bool) -> None:
        """Record the outcome of a dispatch."""
        self._count = self._count + 1 if is_refused else 0
        self._refused_at = now

    def holds(self, now: float) -> bool:
        """Tell whether planning must wait."""
        pause = REFUSED_BACKOFF if self._has_changed else REFUSED_RETRY
        return self.is_repeated and now < self._refused_at + pause
