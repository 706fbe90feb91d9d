"""Expand fencing levels into agent calls and derive the timeout of each call.

`fencing-timeout` is the budget for switching off in one level. Configured delays and
device timeouts are subtracted, and the rest is shared equally among the calls without
their own timeout. `status` and `on` have timeouts outside the budget. The resulting
list of steps is the timeout chain. A chain that exceeds the budget is reported when it
is configured.
"""

from collections.abc import Collection, Container, Sequence
from dataclasses import dataclass

from clusterd.fencing.delays import longest_delay
from clusterd.fencing.device import Device, HostCheck
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Tier
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """One action on one device.

    The node counts as fenced only if all steps with `is_required` succeed. The other
    steps power it on again afterwards. With `verify`, a status call must confirm that
    the target is off.
    """

    device: Device
    action: FenceAction
    is_required: bool = True
    verify: bool = False
    is_reboot: bool = False
    """It stands for the device's `reboot`, whose timeout and retries come first."""

    @property
    def timeout_key(self) -> FenceAction:
        """The action whose `pcmk_*_timeout` applies."""
        return self._key(self.device.timeouts)

    @property
    def timeout(self) -> float | None:
        """The configured timeout, or None."""
        return self.device.timeout_of(self.timeout_key)

    @property
    def tries(self) -> int:
        """The maximum number of calls."""
        return self.device.tries_of(self._key(self.device.tries))

    def _key(self, configured: Container[FenceAction]) -> FenceAction:
        is_set = self.is_reboot and FenceAction.REBOOT in configured
        return FenceAction.REBOOT if is_set else self.action


def steps_of(tier: Tier, action: FenceAction) -> tuple[Step, ...]:
    """Return the steps of a level, in order.

    A reboot switches all devices off and verifies that before it switches any on. The
    result of an agent's own `reboot` may come before the power is off, or never if the
    machine cannot start, and two power supplies would survive successive reboots.
    """
    if action is not FenceAction.REBOOT:
        return tuple(_step(each, action) for each in tier.devices)
    down = [_step(each, FenceAction.OFF) for each in tier.devices]
    if len(tier.devices) == 1:
        (only,) = tier.devices
        down = [_step(only, only.effective_action(action), is_reboot=True)]
    up = [
        Step(device=each.device, action=FenceAction.ON, is_required=False)
        for each in down
        if each.action is FenceAction.OFF and each.device.powers_on
    ]
    return (*down, *up)


def _step(device: Device, action: FenceAction, *, is_reboot: bool = False) -> Step:
    verify = action is FenceAction.OFF and device.can_verify
    return Step(device=device, action=action, verify=verify, is_reboot=is_reboot)


_ROUNDING = 1e-6


@dataclass(frozen=True, slots=True, kw_only=True)
class ChainItem:
    """One row of the timeout chain; `source` names the setting behind `seconds`."""

    level: int
    device: ResourceName | None
    what: str
    seconds: float
    source: str
    counts: bool = True
    """Whether this is part of the time until the node counts as fenced."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StepTimeouts:
    """The delay and timeout of a step, and the timeout of its status check."""

    step: Step
    delay: float
    timeout: float
    status: float


@dataclass(frozen=True, slots=True, kw_only=True)
class TierChain:
    """The steps and timeouts of one level; `overrun` is set if it is too long."""

    tier: Tier
    limits: tuple[StepTimeouts, ...]
    links: tuple[ChainItem, ...]
    total: float
    overrun: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Chain:
    """The timeout chain for fencing one node: all levels in order.

    `total` is the worst case in seconds until the last level has failed, including
    retries but not the wait for a device that is busy with another node.
    """

    target: NodeName
    action: FenceAction
    tiers: tuple[TierChain, ...]
    links: tuple[ChainItem, ...]
    total: float
    limit: float

    @property
    def devices(self) -> tuple[Device, ...]:
        """The devices of all levels, each once."""
        return tuple({e.name: e for t in self.tiers for e in t.tier.devices}.values())

    @property
    def overrun(self) -> str | None:
        """An error with a hint if a level exceeds `fencing-timeout`, or None."""
        return next((each.overrun for each in self.tiers if each.overrun), None)

    def power_on_steps(
        self, fenced_by: Collection[ResourceName]
    ) -> tuple[StepTimeouts, ...]:
        """Return the `on` steps after a reboot that `fenced_by` completed, if any did.

        A failed level may have switched some devices off, so all levels that were tried
        count, the last one first. There are none if the successful level has none.
        """
        found: dict[ResourceName, StepTimeouts] = {}
        for each in self.tiers:
            own = {e.step.device.name: e for e in each.limits if not e.step.is_required}
            found = own | {name: e for name, e in found.items() if name not in own}
            if {device.name for device in each.tier.devices} == set(fenced_by):
                return tuple(found.values()) if own else ()
        return tuple(found.values())


def derive_chain(
    target: NodeName,
    action: FenceAction,
    found: Sequence[Tier],
    settings: Settings,
    *,
    delay: float = 0.0,
) -> Chain:
    """Derive all timeouts; `delay` is the request's maximum delay."""
    chains: list[TierChain] = []
    links = list(_query_items(found, settings))
    total = max((each.seconds for each in links), default=0.0)
    for position, tier in enumerate(found):
        chain = _tier_chain(target, action, tier, settings, 0.0 if position else delay)
        chains.append(chain)
        links += chain.links
        total += chain.total
    return Chain(
        target=target,
        action=action,
        tiers=tuple(chains),
        links=tuple(links),
        total=total,
        limit=settings.timeout,
    )


def query_timeout(device: Device, action: FenceAction, settings: Settings) -> float:
    """Return the timeout of `status`, `list` or `monitor`."""
    own = device.timeout_of(action)
    return own if own is not None else min(settings.status, settings.timeout)


def response_timeout(device: Device, chain: Chain, settings: Settings) -> float:
    """Return the time within which a device of the chain must answer a `status`.

    That is `pcmk_status_timeout`, or else the limit of the query for its targets, or
    else that of the check after `off`.
    """
    if device.check is HostCheck.STATUS or FenceAction.STATUS in device.timeouts:
        return query_timeout(device, FenceAction.STATUS, settings)
    if device.check is HostCheck.DYNAMIC_LIST:
        return query_timeout(device, FenceAction.LIST, settings)
    return min(
        _verify_timeout(device, each.timeout, settings)
        for tier in chain.tiers
        for each in tier.limits
        if each.step.is_required and each.step.device.name == device.name
    )


def _query_items(found: Sequence[Tier], settings: Settings) -> Sequence[ChainItem]:
    """Return the initial parallel queries of whether devices know the target."""
    links = []
    for device in {each.name: each for tier in found for each in tier.devices}.values():
        if device.check is HostCheck.DYNAMIC_LIST:
            action = FenceAction.LIST
        elif device.check is HostCheck.STATUS:
            action = FenceAction.STATUS
        else:
            continue
        links.append(
            ChainItem(
                level=0,
                device=device.name,
                what=f"check that the device can fence the node ({action.value})",
                seconds=query_timeout(device, action, settings),
                source=_source(device, action, "default query timeout"),
            )
        )
    return links


def _tier_chain(
    target: NodeName, action: FenceAction, tier: Tier, settings: Settings, delay: float
) -> TierChain:
    steps = steps_of(tier, action)
    required = [each for each in steps if each.is_required]
    delays = [longest_delay(each.device, each.action, target) for each in required]
    fixed = sum((each.timeout or 0.0 for each in required), delay + sum(delays))
    without_timeout = sum(each.timeout is None for each in required)
    share = (settings.timeout - fixed) / without_timeout if without_timeout else 0.0
    granted = max(share, settings.shortest)
    limits = []
    links = []
    if delay:
        links.append(
            _item(tier, None, "delay requested before fencing", delay, "request")
        )
    for position, step in enumerate(steps):
        wait = delays[position] if step.is_required else 0.0
        own = step.timeout
        limit = own if own is not None else granted
        if not step.is_required and own is None:
            limit = settings.timeout
        check = _verify_timeout(step.device, limit, settings) if step.verify else 0.0
        limits.append(StepTimeouts(step=step, delay=wait, timeout=limit, status=check))
        links += _step_items(tier, step, wait, limit, check)
    total = sum((each.seconds for each in links if each.counts), 0.0)
    return TierChain(
        tier=tier,
        limits=tuple(limits),
        links=tuple(links),
        total=total,
        overrun=_overrun(target, tier, total - sum(e.status for e in limits), settings),
    )


def _step_items(
    tier: Tier, step: Step, wait: float, limit: float, check: float
) -> Sequence[ChainItem]:
    device, name = step.device, step.device.name
    links = []
    if wait:
        links.append(_item(tier, name, "delay", wait, "pcmk_delay_base and _max"))
    what = device.action_overrides.get(step.action, step.action.value)
    what += f" (up to {step.tries} tries)" if step.tries > 1 else ""
    default = "share of fencing-timeout" if step.is_required else "fencing-timeout"
    source = _source(device, step.timeout_key, default)
    if step.is_required:
        links.append(_item(tier, name, what, limit, source))
    else:
        links.append(
            ChainItem(
                level=tier.index,
                device=name,
                what=what,
                seconds=limit,
                source=source,
                counts=False,
            )
        )
    if check:
        source = _source(device, FenceAction.STATUS, "default query timeout")
        if check == limit != device.timeout_of(FenceAction.STATUS):
            source = "same as off"
        links.append(
            _item(tier, name, "verify that the node is off (status)", check, source)
        )
    return links


def _item(
    tier: Tier, name: ResourceName | None, what: str, seconds: float, source: str
) -> ChainItem:
    return ChainItem(
        level=tier.index, device=name, what=what, seconds=seconds, source=source
    )


def _verify_timeout(device: Device, off: float, settings: Settings) -> float:
    """Return the timeout of the `status` after an `off` with the timeout `off`.

    Each call of an agent logs in again, so the check can be as slow as the `off`.
    """
    return max(off, query_timeout(device, FenceAction.STATUS, settings))


def _source(device: Device, action: FenceAction, default: str) -> str:
    if device.timeout_of(action) is None:
        return default
    return f"pcmk_{action.value}_timeout"


def _overrun(
    target: NodeName, tier: Tier, total: float, settings: Settings
) -> str | None:
    if total <= settings.timeout + _ROUNDING:
        return None
    where = (
        f"fencing level {tier.index}"
        if tier.index
        else f"device {tier.devices[0].name}"
    )
    return (
        f"{where} needs up to {total:g} s to fence {target}, but fencing-timeout is"
        f" {settings.timeout:g} s; set fencing-timeout to {total:g} s or more, or"
        " reduce the fencing delays and pcmk_*_timeout"
    )
