"""One fencing as a walk: level by level, device by device, try by try.

Written as it would be told: a generator that yields what it wants next (a wait, a
call) and is sent what came of it. It keeps no clock; each reply brings the time.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.fencing.chain import Chain, Limits, TierChain
from clusterd.fencing.delays import delay_of
from clusterd.fencing.device import Device
from clusterd.fencing.settings import Settings
from clusterd.fencing.verdict import Answer, Power, complaint, has_succeeded, power
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName
from clusterd.model.random_source import RandomSource

RETRY_SHARE = 0.3
"""A further try is begun only while so much of the limit is left."""


@dataclass(frozen=True, slots=True)
class Wait:
    """Go on at this time."""

    until: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Call:
    """Call the agent of this device; `attempt` counts from 0."""

    device: Device
    action: FenceAction
    timeout: float
    attempt: int


@dataclass(frozen=True, slots=True)
class Proven:
    """The node is harmless from here on; what follows is tidying up."""

    delegate: str


Wish: TypeAlias = Wait | Call | Proven


@dataclass(frozen=True, slots=True, kw_only=True)
class Reply:
    """What came of a wish. `answer` None after a wait, or if nobody could call.

    `began`: when the agent was started, after any queue. `why`: what prevented it.
    """

    now: float
    answer: Answer | None = None
    node: NodeName | None = None
    began: float = 0.0
    why: str = ""


Steps: TypeAlias = Generator[Wish, Reply, str]
"""Yields wishes, returns what went wrong; empty: nothing."""


class Walk:
    """Carries out a chain. `leftovers`: what failed after the node was harmless."""

    def __init__(
        self,
        chain: Chain,
        settings: Settings,
        dice: RandomSource,
        *,
        delay: float,
        now: float,
    ) -> None:
        self._chain = chain
        self._settings = settings
        self._dice = dice
        self._delay = delay
        self._now = now
        self._delegates: list[str] = []
        self.leftovers: list[str] = []

    def steps(self) -> Steps:
        """Walk. The levels in order, until one has succeeded as a whole."""
        faults: list[str] = []
        for place, tier in enumerate(self._chain.tiers):
            self._delegates = []
            fault = yield from self._decide(tier, 0.0 if place else self._delay)
            if not fault:
                yield from self._ask(Proven(", ".join(self._delegates)))
                yield from self._tidy_up(tier)
                return ""
            where = f"level {tier.tier.index}: " if tier.tier.index else ""
            faults.append(where + fault)
        return "; ".join(faults)

    def _decide(self, tier: TierChain, delay: float) -> Steps:
        for limits in tier.limits:
            if not limits.step.decides:
                continue
            fault = yield from self._perform(limits, delay)
            delay = 0.0
            if fault:
                return fault
        return ""

    def _perform(self, limits: Limits, extra: float) -> Steps:
        device, action = limits.step.device, limits.step.action
        delay = extra + delay_of(device, action, self._chain.target, self._dice)
        if delay > 0:
            yield from self._ask(Wait(self._now + delay))
        fault = yield from self._try(device, action, limits.timeout, _did(action))
        if fault or not limits.step.verify:
            return fault
        return (yield from self._verify(device, limits.status))

    def _verify(self, device: Device, timeout: float) -> Steps:
        fault = yield from self._try(device, FenceAction.STATUS, timeout, _says_off)
        if fault:
            return f"not believed, though `off` was reported as done: {fault}"
        return ""

    def _try(
        self,
        device: Device,
        action: FenceAction,
        timeout: float,
        accepts: Callable[[Answer], bool],
    ) -> Steps:
        """Call until it is accepted; all tries share one limit."""
        fault = ""
        left = timeout
        for attempt in range(device.tries_of(action)):
            call = Call(device=device, action=action, timeout=left, attempt=attempt)
            reply = yield from self._ask(call)
            if reply.answer is None:
                return fault or f"{device.name}: {reply.why}"
            if accepts(reply.answer):
                if action is not FenceAction.STATUS:
                    self._delegates.append(f"{reply.node} with {device.name}")
                return ""
            fault = _fault(device, action, reply)
            left -= reply.now - reply.began + self._settings.pause
            if reply.answer.timed_out or left < RETRY_SHARE * timeout:
                return fault
            if attempt + 1 < device.tries_of(action):
                yield from self._ask(Wait(self._now + self._settings.pause))
        return fault

    def _tidy_up(self, tier: TierChain) -> Generator[Wish, Reply, None]:
        for limits in tier.limits:
            if limits.step.decides:
                continue
            device, action = limits.step.device, limits.step.action
            fault = yield from self._try(device, action, limits.timeout, _did(action))
            if fault:
                self.leftovers.append(fault)

    def _ask(self, wish: Wish) -> Generator[Wish, Reply, Reply]:
        reply = yield wish
        self._now = reply.now
        return reply


def _did(action: FenceAction) -> Callable[[Answer], bool]:
    return lambda answer: has_succeeded(action, answer)


def _says_off(answer: Answer) -> bool:
    return power(answer) is Power.OFF


def _fault(device: Device, action: FenceAction, reply: Reply) -> str:
    assert reply.answer is not None
    if action is FenceAction.STATUS and power(reply.answer) is Power.ON:
        return f"{device.name}: status, asked by {reply.node}, says `on`"
    why = complaint(reply.answer)
    return f"{device.name}: {action.value} from {reply.node} failed: {why}"
