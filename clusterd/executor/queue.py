"""Per-resource job queues, their timers, and the node's concurrency limit."""

import heapq
from collections import deque
from collections.abc import Callable
from itertools import count, islice

from clusterd.executor.job import CHANGES, DEACTIVATING, Job, RunningJob
from clusterd.executor.recurring import EVENT_SPACING, Recurrence
from clusterd.model.names import ResourceName

CONCURRENT_AGENTS_MAX = 32
"""Agents that may run at once, not counting recurring monitors and stops."""


class ResourceQueue:
    """One resource's queued, running and recurring operations; one runs at a time."""

    def __init__(self, name: ResourceName) -> None:
        self.name = name
        self.running: RunningJob | None = None
        self._jobs: deque[Job] = deque()
        self._recurrences: dict[str, Recurrence] = {}
        self._noticed_at = float("-inf")

    @property
    def is_idle(self) -> bool:
        """Tell whether the queue is empty and can be discarded."""
        return not (self.running or self._jobs or self._recurrences)

    @property
    def is_changing(self) -> bool:
        """Tell whether the resource is being changed, or is about to be."""
        jobs = [*self._jobs, *([self.running.job] if self.running else [])]
        return any(job.operation.operation in CHANGES for job in jobs)

    def add(self, job: Job) -> None:
        """Put a job at the end of the queue."""
        self._jobs.append(job)

    def add_first(self, job: Job) -> None:
        """Put a job before all others."""
        self._jobs.appendleft(job)

    def add_recurring(self, recurrence: Recurrence) -> None:
        """Add a recurring operation; any with the same key must have been ended."""
        self._recurrences[recurrence.key] = recurrence

    def recurring_keys(self) -> tuple[str, ...]:
        """Return the keys of all recurring operations."""
        return tuple(self._recurrences)

    def end_recurring(self, key: str) -> Job | None:
        """End a recurring operation; return its running job, which must be killed.

        The queue is free immediately: a killed monitor's result is ignored, and an
        unkillable monitor must not delay a stop.
        """
        recurrence = self._recurrences.pop(key, None)
        if recurrence is None:
            return None
        self._jobs = deque(j for j in self._jobs if j.recurrence is not recurrence)
        if self.running is None or self.running.job.recurrence is not recurrence:
            return None
        job = self.running.job
        self.running = None
        return job

    def monitor(self) -> Recurrence | None:
        """Return the monitor to run on an event: the most frequent one."""
        monitors = [
            each
            for each in self._recurrences.values()
            if each.operation.operation == "monitor"
        ]
        return min(monitors, key=_urgency, default=None)

    def trigger(self, recurrence: Recurrence, now: float) -> None:
        """Run `recurrence` as soon as the rate limit for events allows."""
        at = max(now, self._noticed_at + EVENT_SPACING)
        is_running = (
            self.running is not None and self.running.job.recurrence is recurrence
        )
        recurrence.trigger(at, is_running=is_running)

    def enqueue_due(self, now: float, run_name: Callable[[str], str]) -> None:
        """Queue the recurring operations that are due.

        `run_name` turns an operation id into a fresh run id.
        """
        for each in self._recurrences.values():
            if each.due_at is None or each.due_at > now:
                continue
            if each.is_triggered:
                self._noticed_at = now
            each.mark_queued()
            run = run_name(each.operation.operation_id)
            self.add(Job(run=run, operation=each.operation, recurrence=each))

    def next(self, now: float) -> Job | None:
        """Return the job to be started now, if there is one."""
        if self.running is not None or not self._jobs:
            return None
        return self._jobs[0] if self._jobs[0].ready_at <= now else None

    def pop(self) -> None:
        """Remove the next job from the queue."""
        self._jobs.popleft()

    def deadline(self, *, is_attached: bool) -> float | None:
        """Return when this queue next needs attention, or None.

        Without a runner connection, only the running job's timeout applies.
        """
        times = [self.running.overdue_at] if self.running is not None else []
        if is_attached:
            times += [
                e.due_at for e in self._recurrences.values() if e.due_at is not None
            ]
            if self.running is None and self._jobs:
                times.append(self._jobs[0].ready_at)
        return min(times, default=None)


def _urgency(monitor: Recurrence) -> tuple[bool, float]:
    # Prefer a configured monitor to the event-only one (interval 0), because the
    # cluster awaits its results.
    return not monitor.operation.interval, monitor.operation.interval


class ConcurrencyLimit:
    """Limits the number of running agents, and queues the resources that must wait."""

    def __init__(self) -> None:
        self._runs: set[str] = set()
        self._waiting: dict[ResourceQueue, None] = {}

    def __contains__(self, queue: ResourceQueue) -> bool:
        """Tell whether this queue is waiting for a slot."""
        return queue in self._waiting

    def __len__(self) -> int:
        """Return the number of waiting queues."""
        return len(self._waiting)

    def must_wait(self, queue: ResourceQueue, job: Job) -> bool:
        """Tell whether the job must wait until `release` returns its queue."""
        if _counts_toward_limit(job) and len(self._runs) >= CONCURRENT_AGENTS_MAX:
            self._waiting[queue] = None
            return True
        self._waiting.pop(queue, None)
        return False

    def begin(self, job: Job) -> None:
        """Record that a job has started."""
        if _counts_toward_limit(job):
            self._runs.add(job.run)

    def end(self, run: str) -> None:
        """Record that a run has ended."""
        self._runs.discard(run)

    def release(self) -> list[ResourceQueue]:
        """Return one waiting queue per free slot, in order of arrival."""
        free = list(
            islice(self._waiting, max(0, CONCURRENT_AGENTS_MAX - len(self._runs)))
        )
        for each in free:
            del self._waiting[each]
        return free


def _counts_toward_limit(job: Job) -> bool:
    return job.recurrence is None and job.operation.operation not in DEACTIVATING


class QueueTimers:
    """One timer per queue, in a heap because a node may have a thousand queues."""

    def __init__(self) -> None:
        self._due_at: dict[ResourceQueue, float] = {}
        self._heap: list[tuple[float, int, ResourceQueue]] = []
        self._order = count()

    def set(self, queue: ResourceQueue, at: float | None) -> None:
        """Replace the timer of `queue`; None cancels it."""
        if at is None:
            self._due_at.pop(queue, None)
        elif self._due_at.get(queue) != at:
            self._due_at[queue] = at
            heapq.heappush(self._heap, (at, next(self._order), queue))

    def pop_due(self, now: float) -> list[ResourceQueue]:
        """Remove the expired timers and return their queues."""
        due = []
        while (at := self.next()) is not None and at <= now:
            _, _, queue = heapq.heappop(self._heap)
            del self._due_at[queue]
            due.append(queue)
        return due

    def next(self) -> float | None:
        """Return the earliest timer, or None."""
        while self._heap and self._due_at.get(self._heap[0][2]) != self._heap[0][0]:
            heapq.heappop(self._heap)  # Superseded.
        return self._heap[0][0] if self._heap else None
