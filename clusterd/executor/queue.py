"""Queue resource agent calls: one at a time per resource, within a node-wide limit.

The queues also hold the timers of recurring operations.
"""

import heapq
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count, islice

from clusterd.executor.inputs import AgentExited
from clusterd.executor.job import CHANGES, DEACTIVATING, Job, RunningJob
from clusterd.executor.recurring import EVENT_SPACING, Recurrence
from clusterd.model.address_agents import address_parameter
from clusterd.model.names import ResourceName, history_name
from clusterd.model.status import Operation

CONCURRENT_AGENTS_MAX = 32
"""The default limit for the one-off agents that `STARTS_PER_CORE` does not cover."""
STARTS_PER_CORE = 2
"""The default limit for starts of non-exclusive resources, as in Pacemaker."""
CROWDED_FOR = 3600.0
"""Seconds for which a start that ran out of time beside others is repeated alone."""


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

    def remove(self, run: str) -> Job | None:
        """Remove a queued or running job and return it; None if there is none."""
        if self.running is not None and self.running.job.run == run:
            job, self.running = self.running.job, None
            return job
        found = next((each for each in self._jobs if each.run == run), None)
        self._jobs = deque(each for each in self._jobs if each is not found)
        return found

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

        Nothing is due without a runner that responds.
        """
        if not is_attached:
            return None
        times = [e.due_at for e in self._recurrences.values() if e.due_at is not None]
        if self.running is not None:
            times.append(self.running.overdue_at)
        elif self._jobs:
            times.append(self._jobs[0].ready_at)
        return min(times, default=None)


def _urgency(monitor: Recurrence) -> tuple[bool, float]:
    # Prefer a configured monitor to the event-only one (interval 0), because the
    # cluster awaits its results.
    return not monitor.operation.interval, monitor.operation.interval


@dataclass(slots=True)
class _Slots:
    size: int
    runs: set[str] = field(default_factory=set)
    waiting: dict[ResourceQueue, None] = field(default_factory=dict)


class ConcurrencyLimit:
    """The default of `node-action-limit`, with the queues that wait for a slot.

    Starts of non-exclusive resources, mostly clone instances, are the load after a
    boot. They have slots of their own, so a failover never waits for them. So have the
    other starts, so a probe or an address never waits for any service. Stops and
    recurring operations need no slot.

    Starts that run out of time together may have starved each other, and their equal
    pauses would repeat that for ever. So they share a single slot for their next try.
    """

    def __init__(self, cores: int) -> None:
        self.is_enabled = True
        """False if a limit is configured: the coordinator enforces that one."""
        self._starts = _Slots(STARTS_PER_CORE * cores)
        self._exclusive_starts = _Slots(CONCURRENT_AGENTS_MAX)
        self._retries = _Slots(1)
        self._others = _Slots(CONCURRENT_AGENTS_MAX)
        self._all = (self._starts, self._exclusive_starts, self._retries, self._others)
        self._starting: dict[str, bool] = {}
        """The running starts of services, and whether each has overlapped another."""
        self._crowded: dict[ResourceName, float] = {}
        """When each resource's last start ran out of time beside others."""

    def __contains__(self, queue: ResourceQueue) -> bool:
        """Tell whether this queue is waiting for a slot."""
        return any(queue in each.waiting for each in self._all)

    def __len__(self) -> int:
        """Return the number of waiting queues."""
        return sum(len(each.waiting) for each in self._all)

    def must_wait(self, queue: ResourceQueue, job: Job) -> bool:
        """Tell whether the job must wait until `release` returns its queue."""
        needed = self._slots_for(job)
        for slots in self._all:
            if slots is needed and self.is_enabled and len(slots.runs) >= slots.size:
                slots.waiting[queue] = None
            else:
                slots.waiting.pop(queue, None)
        return queue in self

    def begin(self, job: Job) -> None:
        """Record that a job has started."""
        if (slots := self._slots_for(job)) is not None:
            slots.runs.add(job.run)
        if _starts_service(job.operation):
            overlaps = bool(self._starting)
            self._starting = dict.fromkeys((*self._starting, job.run), overlaps)

    def record_exit(self, job: Job, exited: AgentExited, now: float) -> None:
        """Note how a start has ended; call this before `end`."""
        if job.run not in self._starting or not exited.was_started:
            return
        name = history_name(job.operation.instance)
        self._crowded.pop(name, None)
        # Many agents give up by themselves, before their timeout.
        is_late = exited.timed_out or exited.duration >= job.operation.timeout / 2
        if is_late and exited.status != 0 and self._starting[job.run]:
            self._crowded[name] = now

    def expire(self, now: float) -> None:
        """Forget the starts that ran out of time more than `CROWDED_FOR` ago."""
        while self._crowded:
            name, at = next(iter(self._crowded.items()))
            if now - at < CROWDED_FOR:
                return
            del self._crowded[name]

    def end(self, run: str) -> None:
        """Record that a run has ended."""
        self._starting.pop(run, None)
        for slots in self._all:
            slots.runs.discard(run)

    def release(self) -> list[ResourceQueue]:
        """Return one waiting queue per free slot, in order of arrival."""
        released: list[ResourceQueue] = []
        for slots in self._all:
            free = max(0, slots.size - len(slots.runs)) if self.is_enabled else None
            for each in list(islice(slots.waiting, free)):
                del slots.waiting[each]
                released.append(each)
        return released

    def _slots_for(self, job: Job) -> _Slots | None:
        operation = job.operation
        if job.recurrence is not None or operation.operation in DEACTIVATING:
            return None
        if not _starts_service(operation):
            return self._others
        if history_name(operation.instance) in self._crowded:
            return self._retries
        return self._exclusive_starts if operation.exclusive else self._starts


def _starts_service(operation: Operation) -> bool:
    """Tell whether this is a start, other than that of an IP address."""
    *_, provider, agent_type = f":{operation.agent}".split(":")
    is_address = bool(address_parameter(provider, agent_type))
    return operation.operation == "start" and not is_address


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
