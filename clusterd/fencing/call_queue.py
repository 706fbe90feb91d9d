"""Queue fence agent calls per device and choose the node that runs each.

A device gets one call at a time, because power switches can hang on concurrent logins.
"""

from collections import deque
from collections.abc import Container, Iterator
from dataclasses import dataclass, field

from clusterd.fencing.agent_input import build_instruction
from clusterd.fencing.device import Device
from clusterd.fencing.effects import CallAgent, KillAgent
from clusterd.fencing.execution import Call
from clusterd.fencing.inputs import Peers
from clusterd.fencing.settings import Settings
from clusterd.fencing.timeouts import query_timeout
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName

REMOTE_CALLS_MAX = 8
"""Concurrent calls for remote members: a hundred agents would slow all others down."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """A queued agent call, which expires at `not_after`.

    `owner` is the number of its fencing, or None for a query shared by several.
    """

    run: str
    owner: int | None
    device: Device
    action: FenceAction
    target: NodeName | None
    timeout: float
    attempt: int
    not_after: float


@dataclass(frozen=True, slots=True)
class RunningCall:
    """An agent call in progress; it is abandoned at `overdue_at`."""

    job: Job
    node: NodeName
    began: float
    overdue_at: float

    def call(self) -> CallAgent:
        """Return the effect that starts the call."""
        job = self.job
        return CallAgent(
            run=job.run,
            node=self.node,
            device=job.device.name,
            target=job.target,
            instruction=build_instruction(job.device, job.action, job.target),
            timeout=job.timeout,
        )


@dataclass(slots=True)
class _DeviceQueue:
    waiting: deque[Job] = field(default_factory=deque)
    running: RunningCall | None = None


class CallQueues:
    """The call queues of all devices; `name` is the prefix of the run IDs."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._count = 0
        self._queues: dict[ResourceName, _DeviceQueue] = {}

    def add_call(
        self, call: Call, owner: int, target: NodeName, not_after: float
    ) -> None:
        """Queue a call that belongs to a fencing."""
        job = Job(
            run=self._next_run(),
            owner=owner,
            device=call.device,
            action=call.action,
            target=target,
            timeout=call.timeout,
            attempt=call.attempt,
            not_after=not_after,
        )
        self._add(job)

    def add_query(
        self,
        device: Device,
        action: FenceAction,
        target: NodeName | None,
        settings: Settings,
        now: float,
    ) -> None:
        """Queue a query whose result several fencings may share."""
        job = Job(
            run=self._next_run(),
            owner=None,
            device=device,
            action=action,
            target=target,
            timeout=query_timeout(device, action, settings),
            attempt=0,
            not_after=now + settings.timeout,
        )
        self._add(job)

    def _add(self, job: Job) -> None:
        self._queues.setdefault(job.device.name, _DeviceQueue()).waiting.append(job)

    def _next_run(self) -> str:
        self._count += 1
        return f"{self._name}.{self._count}"

    def ready(self, remotes: Container[NodeName | None] = ()) -> Iterator[Job]:
        """Dequeue and yield each job whose device is idle; those for `remotes` last.

        Unless the caller marks the job as running, the device's next job follows.
        """
        for queue in tuple(self._queues.values()):
            while queue.running is None and queue.waiting:
                job = next((e for e in queue.waiting if e.target not in remotes), None)
                if job is None:
                    calls = self.running_calls()
                    if sum(e.job.target in remotes for e in calls) >= REMOTE_CALLS_MAX:
                        break
                    job = queue.waiting[0]
                queue.waiting.remove(job)
                yield job

    def mark_running(self, running: RunningCall) -> None:
        """Mark the device as busy with this call."""
        queue = self._queues[running.job.device.name]
        assert queue.running is None, "one call at a time per device"
        queue.running = running

    def running_calls(self) -> tuple[RunningCall, ...]:
        """Return all calls in progress."""
        found = (each.running for each in self._queues.values())
        return tuple(each for each in found if each is not None)

    def finish(self, run: str) -> RunningCall | None:
        """Free the device of this call; return None if it was already abandoned."""
        for queue in self._queues.values():
            if queue.running is not None and queue.running.job.run == run:
                running, queue.running = queue.running, None
                return running
        return None

    def abandon(self, owner: int) -> list[KillAgent]:
        """Drop a fencing's queued jobs and return effects that kill its calls."""
        kills = []
        for queue in self._queues.values():
            queue.waiting = deque(e for e in queue.waiting if e.owner != owner)
            if queue.running is not None and queue.running.job.owner == owner:
                kills.append(
                    KillAgent(run=queue.running.job.run, node=queue.running.node)
                )
                queue.running = None
        return kills

    def pop_expired(self, now: float) -> list[Job]:
        """Remove and return the jobs that have waited too long."""
        found = []
        for queue in self._queues.values():
            found += [each for each in queue.waiting if each.not_after <= now]
            queue.waiting = deque(e for e in queue.waiting if e.not_after > now)
        return found

    def has_query(
        self, device: ResourceName, action: FenceAction, target: str | None
    ) -> bool:
        """Return whether the same query is already queued or running."""
        queue = self._queues.get(device)
        if queue is None:
            return False
        jobs = [*queue.waiting, *([queue.running.job] if queue.running else [])]
        return any(
            each.owner is None and each.action is action and each.target == target
            for each in jobs
        )

    def busy_with(self, device: ResourceName) -> str:
        """Describe the call that a device is running."""
        running = self._queues[device].running
        if running is None:
            return "another action"
        return f"`{running.job.action.value}` for {running.job.target or 'itself'}"

    def deadline(self) -> float | None:
        """Return when the next call becomes overdue or the next job expires."""
        times = [each.overdue_at for each in self.running_calls()]
        times += [e.not_after for queue in self._queues.values() for e in queue.waiting]
        return min(times, default=None)


def choose_caller(
    device: Device,
    action: FenceAction,
    target: NodeName | None,
    peers: Peers,
    attempt: int,
) -> NodeName | None:
    """Return the node that runs the agent for this attempt, or None.

    Nodes where the device's monitor succeeded come first, then the coordinator; each
    retry uses the next node. The target fences itself only as a last resort, and runs
    `on` only if the device requires that (`on_target`).
    """
    if action is FenceAction.ON and device.on_target:
        return target if target in peers.alive else None
    verified = peers.verified.get(device.name, frozenset())
    others = sorted(
        (each for each in peers.alive if each != target),
        key=lambda each: (each not in verified, each != peers.here, each),
    )
    if others:
        return others[attempt % len(others)]
    if action is FenceAction.ON or target not in peers.alive:
        return None
    return target
