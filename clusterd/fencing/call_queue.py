"""One call at a time per device: power switches hang when two log in at once."""

from collections import deque
from collections.abc import Iterator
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


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """A call that is wanted. `not_after`: then it is no longer worth it.

    `owner`: the fencing it belongs to; None: a question several may wait for.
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
    """A call that was made; `overdue_at`: nobody will answer any more."""

    job: Job
    node: NodeName
    began: float
    overdue_at: float

    def call(self) -> CallAgent:
        """Return the effect that makes it."""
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
    """The queues of all devices. `name` begins the id of every call."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._count = 0
        self._queues: dict[ResourceName, _DeviceQueue] = {}

    def add_call(
        self, action_request: Call, owner: int, target: NodeName, not_after: float
    ) -> None:
        """Queue a call that belongs to a fencing."""
        job = Job(
            run=self._next_run(),
            owner=owner,
            device=action_request.device,
            action=action_request.action,
            target=target,
            timeout=action_request.timeout,
            attempt=action_request.attempt,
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
        """Queue a question whose answer several fencings may wait for."""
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

    def ready(self) -> Iterator[Job]:
        """Yield, and take out of its queue, each call whose device is free.

        The taker makes it fly, or drops it and asks again for the next one.
        """
        for lane in tuple(self._queues.values()):
            while lane.running is None and lane.waiting:
                yield lane.waiting.popleft()

    def mark_running(self, running: RunningCall) -> None:
        """Note that the device is busy with this call."""
        lane = self._queues[running.job.device.name]
        assert lane.running is None, "one call at a time per device"
        lane.running = running

    def running_calls(self) -> tuple[RunningCall, ...]:
        """Return every call in flight."""
        found = (each.running for each in self._queues.values())
        return tuple(each for each in found if each is not None)

    def finish(self, run: str) -> RunningCall | None:
        """Free the device of this call; None: it was given up before."""
        for lane in self._queues.values():
            if lane.running is not None and lane.running.job.run == run:
                running, lane.running = lane.running, None
                return running
        return None

    def abandon(self, owner: int) -> list[KillAgent]:
        """Forget what this fencing has waiting; return what ends its calls."""
        kills = []
        for lane in self._queues.values():
            lane.waiting = deque(e for e in lane.waiting if e.owner != owner)
            if lane.running is not None and lane.running.job.owner == owner:
                kills.append(
                    KillAgent(run=lane.running.job.run, node=lane.running.node)
                )
                lane.running = None
        return kills

    def pop_expired(self, now: float) -> list[Job]:
        """Take out and return what waited too long."""
        found = []
        for lane in self._queues.values():
            found += [each for each in lane.waiting if each.not_after <= now]
            lane.waiting = deque(e for e in lane.waiting if e.not_after > now)
        return found

    def has_query(
        self, device: ResourceName, action: FenceAction, target: str | None
    ) -> bool:
        """Tell whether this very question is already under way."""
        lane = self._queues.get(device)
        if lane is None:
            return False
        jobs = [*lane.waiting, *([lane.running.job] if lane.running else [])]
        return any(
            each.owner is None and each.action is action and each.target == target
            for each in jobs
        )

    def busy_with(self, device: ResourceName) -> str:
        """Say what keeps a device busy."""
        running = self._queues[device].running
        if running is None:
            return "nothing"
        return f"`{running.job.action.value}` for {running.job.target or 'itself'}"

    def deadline(self) -> float | None:
        """Return when the next call is overdue or not worth it any more."""
        times = [each.overdue_at for each in self.running_calls()]
        times += [e.not_after for lane in self._queues.values() for e in lane.waiting]
        return min(times, default=None)


def choose_caller(
    device: Device,
    action: FenceAction,
    target: NodeName | None,
    peers: Peers,
    attempt: int,
) -> NodeName | None:
    """Return the node for this attempt; None: there is none.

    Nodes where the device's monitor succeeded come first, then the coordinator
    itself; each further attempt is another node's. The target shoots itself only
    if nobody else is left, and it never switches itself on, except where
    unfencing asks for exactly that.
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
