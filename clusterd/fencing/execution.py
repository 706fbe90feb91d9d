"""Execute one fencing: try each level, device and retry in order.

The logic is a generator that yields its next action (a wait or a call) and is sent the
outcome. It has no clock; each reply carries the time.
"""

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TypeAlias

from clusterd.fencing.agent_result import (
    Answer,
    Power,
    describe_failure,
    has_succeeded,
    power,
    timeout_hint,
)
from clusterd.fencing.delays import delay_of
from clusterd.fencing.device import Device
from clusterd.fencing.race import Race
from clusterd.fencing.settings import Settings
from clusterd.fencing.timeouts import Chain, Step, StepTimeouts, TierChain
from clusterd.model.fencing import FenceAction, delegate_of
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.random_source import RandomSource

RETRY_SHARE = 0.3
"""A retry starts only if at least this fraction of the timeout is left."""


@dataclass(frozen=True, slots=True)
class Wait:
    """Resume at this time."""

    until: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Call:
    """Call the agent of this device; `attempt` counts from 0."""

    device: Device
    action: FenceAction
    timeout: float
    attempt: int


Action: TypeAlias = Wait | Call


@dataclass(frozen=True, slots=True, kw_only=True)
class Reply:
    """The outcome of an action; `answer` is None if no agent was run.

    `began` is when the agent started, after any queueing. `why` explains why it could
    not be run.
    """

    now: float
    answer: Answer | None = None
    node: NodeName | None = None
    began: float = 0.0
    why: str = ""


Steps: TypeAlias = Generator[Action, Reply, str]
"""Yields actions and returns an error message, or "" on success."""


class Execution:
    """Runs a timeout chain: `steps` to fence, or `power_on` to end a reboot."""

    def __init__(
        self,
        chain: Chain,
        settings: Settings,
        rng: RandomSource,
        *,
        delay: float,
        now: float,
        race: Race | None = None,
    ) -> None:
        self._race = race
        self._chain = chain
        self._settings = settings
        self._rng = rng
        self._delay = delay
        self._now = now
        self._delegates: list[tuple[NodeName, ResourceName]] = []

    @property
    def delegate(self) -> str:
        """The nodes and devices that succeeded in the current level."""
        return delegate_of(self._delegates)

    def steps(self) -> Steps:
        """Try the levels in order until all devices of one have succeeded."""
        errors: list[str] = []
        for position, tier in enumerate(self._chain.tiers):
            self._delegates = []
            is_delayed = not position or self._race is not None
            error = yield from self._run_level(tier, self._delay * is_delayed)
            if not error:
                return ""
            where = f"level {tier.tier.index}: " if tier.tier.index else ""
            errors.append(where + error)
        return "; ".join(errors)

    def power_on(self, fenced_by: Collection[ResourceName]) -> Steps:
        """Switch on each device that the reboot may have switched off.

        Only the devices that fenced the node decide the result, if they are known.
        """
        errors: list[str] = []
        for limits in self._chain.power_on_steps(fenced_by):
            error = yield from self._switch(limits)
            if error and (not fenced_by or limits.step.device.name in fenced_by):
                errors.append(error)
        return "; ".join(errors)

    def _run_level(self, tier: TierChain, delay: float) -> Steps:
        required = [each for each in tier.limits if each.step.is_required]
        for limits in required:
            step, before = limits.step, None
            delay += delay_of(step.device, step.action, self._chain.target, self._rng)
            if self._race is not None and limits is required[0]:
                before = partial(self._await_turn, self._race, required, delay)
            elif delay > 0:
                yield from self._request(Wait(self._now + delay))
            delay = 0.0
            error = yield from self._switch(limits, before)
            if not error and step.verify:
                error = yield from self._verify(step.device, limits.status)
            if error:
                return error
        return ""

    def _await_turn(
        self, race: Race, level: Sequence[StepTimeouts], delay: float, attempt: int
    ) -> Steps:
        """Wait until the level's first device answers, and from then for the delay."""
        first, began = level[0], self._now
        found: list[Power | None] = []

        def has_answered(answer: Answer) -> bool:
            found.append(power(answer))
            return found[-1] in (Power.ON, Power.OFF)

        if first.step.verify:
            status = Step(device=first.step.device, action=FenceAction.STATUS)
            if error := (yield from self._try(status, first.status, has_answered)):
                return error
            if found[-1] is Power.OFF and len(level) == 1:
                return ""  # The target fences nobody.
        delay += race.default_delay
        until = self._now + delay
        is_late = len(found) > 1 or self._now - began > race.prompt_answer
        if race.is_out_of_step or attempt or is_late:
            until = race.turn_after_outage(self._now, delay)
        if until > self._now:
            yield from self._request(Wait(until))
        return ""

    def _switch(
        self, limits: StepTimeouts, before: Callable[[int], Steps] | None = None
    ) -> Steps:
        step = limits.step
        return self._try(step, limits.timeout, _succeeded(step.action), before)

    def _verify(self, device: Device, timeout: float) -> Steps:
        status = Step(device=device, action=FenceAction.STATUS)
        error = yield from self._try(status, timeout, _reports_off)
        if error:
            return (
                "the fence agent reported success for `off`, but `status` did not"
                f" confirm that the node is off: {error}"
            )
        return ""

    def _try(
        self,
        step: Step,
        timeout: float,
        accepts: Callable[[Answer], bool],
        before: Callable[[int], Steps] | None = None,
    ) -> Steps:
        """Call the agent until `accepts` is satisfied; all tries share one timeout.

        `before` runs ahead of each try, outside that timeout.
        """
        device, action = step.device, step.action
        error = ""
        left = timeout
        for attempt in range(step.tries):
            if before is not None and (failure := (yield from before(attempt))):
                return failure
            call = Call(device=device, action=action, timeout=left, attempt=attempt)
            reply = yield from self._request(call)
            if reply.answer is None:
                return error or f"{device.name}: {reply.why}"
            if accepts(reply.answer):
                if action is not FenceAction.STATUS and reply.node is not None:
                    self._delegates.append((reply.node, device.name))
                return ""
            error = _describe_error(device, action, reply)
            left -= reply.now - reply.began + self._settings.pause
            if reply.answer.timed_out or left < RETRY_SHARE * timeout:
                return error
            if attempt + 1 < step.tries:
                yield from self._request(Wait(self._now + self._settings.pause))
        return error

    def _request(self, action: Action) -> Generator[Action, Reply, Reply]:
        reply = yield action
        self._now = reply.now
        return reply


def _succeeded(action: FenceAction) -> Callable[[Answer], bool]:
    return lambda answer: has_succeeded(action, answer)


def _reports_off(answer: Answer) -> bool:
    return power(answer) is Power.OFF


def _describe_error(device: Device, action: FenceAction, reply: Reply) -> str:
    assert reply.answer is not None
    if action is FenceAction.STATUS and power(reply.answer) is Power.ON:
        return f"{device.name}: status from {reply.node} reports `on`"
    why = describe_failure(reply.answer) + timeout_hint(action, reply.answer)
    return f"{device.name}: {action.value} from {reply.node} failed: {why}"
