"""Notice a planner or runner that replacing does not help, and give its work away.

`safety.supervision` decides when a single process is replaced.
"""

from collections import Counter

from clusterd.model.cluster import ClusterState

REPORT_AFTER = 1.0
"""Seconds after which the heartbeats report a wait for a helper."""
PLAN_FAILURES_MAX = 3
"""Consecutive failed plans after which the coordinator role is handed over."""
_HANDOVER_SPACING_MAX = 96
RUNNER_OUTAGE_MAX = 60.0
"""Seconds without a usable runner after which a node with operations gives up."""
RUNNER_PROBATION = 15.0
"""Seconds for which a new runner must respond before an outage counts as ended."""


class PlannerWatch:
    """Follows this node's plan requests. Times are boot-time seconds.

    Main plans and batches of remote members are counted apart, so that the success of
    one kind does not hide that the other always fails.
    """

    def __init__(self) -> None:
        self._requests: dict[int, bool] = {}
        """Whether each open request is a batch, by correlation ID."""
        self._failures: Counter[bool] = Counter()
        self._waiting_since: float | None = None
        self._failures_max = PLAN_FAILURES_MAX

    def on_request(self, number: int, state: ClusterState, now: float) -> None:
        """Record a request; the retry of a failed one continues the same wait."""
        self._requests[number] = state.scope is not None and state.scope.is_batch
        if self._waiting_since is None:
            self._waiting_since = now

    def on_plan(self, number: int, now: float) -> None:
        """Record a successful plan."""
        if number in self._requests:
            self._failures.pop(self._requests.pop(number), None)
        if not self._failures:
            self._waiting_since = now if self._requests else None
            self._failures_max = PLAN_FAILURES_MAX

    def on_failure(self, number: int) -> bool:
        """Record a failed plan; return whether another node should coordinate.

        The planner may fail on every node, so the handovers become less frequent.
        """
        if number not in self._requests:
            return False
        is_batch = self._requests.pop(number)
        self._failures[is_batch] += 1
        if self._failures[is_batch] < self._failures_max:
            return False
        self._failures[is_batch] = 0
        self._failures_max = min(2 * self._failures_max, _HANDOVER_SPACING_MAX)
        return True

    def on_leadership_change(self) -> None:
        """Forget the requests of the previous term."""
        self._requests, self._failures, self._waiting_since = {}, Counter(), None

    def is_overdue(self, now: float) -> bool:
        """Tell whether a plan has been awaited for long enough to report it."""
        since = self._waiting_since
        return bool(self._requests) and since is not None and now - since > REPORT_AFTER


class RunnerWatch:
    """Measures an outage of the runner, across successors that hang in turn."""

    def __init__(self, now: float) -> None:
        self._boot = ""
        self._lost_at: float | None = now
        self._outage_since = now
        self._outage_ends_at = now
        """When the last outage is over, if the runner is not lost again."""
        self._has_given_up = False

    def on_lost(self, now: float) -> None:
        """Record that the runner has died or is silent."""
        if self._lost_at is not None:
            return
        self._lost_at = now
        if now >= self._outage_ends_at:
            self._outage_since, self._has_given_up = now, False

    def on_attached(self, boot: str, now: float) -> None:
        """Record that a runner responds; the same one as before was only slow."""
        is_new, self._boot = self._boot not in ("", boot), boot
        self._lost_at = None
        self._outage_ends_at = now + RUNNER_PROBATION if is_new else now

    def is_exhausted(self, now: float) -> bool:
        """Tell whether the runner is lost, and has not been usable for too long."""
        is_long = now - self._outage_since > RUNNER_OUTAGE_MAX
        return self._lost_at is not None and is_long

    def give_up(self) -> bool:
        """Stay overdue until the outage ends; return False if that was so already."""
        had_given_up, self._has_given_up = self._has_given_up, True
        return not had_given_up

    def is_overdue(self, now: float) -> bool:
        """Tell whether to report a wait for the runner, which prevents admission."""
        if self._lost_at is None:
            return self._has_given_up and now < self._outage_ends_at
        return self._has_given_up or now - self._lost_at > REPORT_AFTER
