"""Expand fencing levels into agent calls and derive the timeout of each call.

`fencing-timeout` is the budget of one level. Configured delays and device timeouts are
subtracted, and the rest is shared equally among the calls without their own timeout.
The resulting list of steps is the timeout chain. A chain that exceeds the budget is
reported when it is configured.
"""

from collections.abc import Sequence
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


def steps_of(tier: Tier, action: FenceAction) -> tuple[Step, ...]:
    """Return the steps of a level, in order.

    A reboot with several devices is emulated, because a machine with two power supplies
    would survive two successive reboots. All devices are switched off and then on
    again, except unfencing devices and those configured to stay off.
    """
    if action is not FenceAction.REBOOT or len(tier.devices) == 1:
        return tuple(
            _step(each, each.effective_action(action)) for each in tier.devices
        )
    down = [_step(each, FenceAction.OFF) for each in tier.devices]
    up = [
        Step(device=each, action=FenceAction.ON, is_required=False)
        for each in tier.devices
        if _is_switched_on_again(each)
    ]
    return (*down, *up)


def _step(device: Device, action: FenceAction) -> Step:
    verify = (
        action is FenceAction.OFF
        and device.verify
        and device.supports(FenceAction.STATUS)
    )
    return Step(device=device, action=action, verify=verify)


def _is_switched_on_again(device: Device) -> bool:
    if device.unfences:
        return False
    stays_off = device.action_overrides.get(FenceAction.REBOOT) == "off"
    return device.supports(FenceAction.ON) and not stays_off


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
    def overrun(self) -> str | None:
        """An error with a hint if a level exceeds `fencing-timeout`, or None."""
        return next((each.overrun for each in self.tiers if each.overrun), None)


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
    checks = [_verify_timeout(each, settings) for each in steps]
    fixed = delay + sum(delays) + sum(checks)
    fixed += sum(each.device.timeout_of(each.action) or 0.0 for each in required)
    without_timeout = sum(
        each.device.timeout_of(each.action) is None for each in required
    )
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
        own = step.device.timeout_of(step.action)
        limit = own if own is not None else granted
        if not step.is_required and own is None:
            limit = settings.timeout
        limits.append(
            StepTimeouts(step=step, delay=wait, timeout=limit, status=checks[position])
        )
        links += _step_items(tier, step, wait, limit, checks[position])
    total = sum(each.seconds for each in links if each.counts)
    return TierChain(
        tier=tier,
        limits=tuple(limits),
        links=tuple(links),
        total=total,
        overrun=_overrun(target, tier, total, settings),
    )


def _step_items(
    tier: Tier, step: Step, wait: float, limit: float, check: float
) -> Sequence[ChainItem]:
    device, name = step.device, step.device.name
    links = []
    if wait:
        links.append(_item(tier, name, "delay", wait, "pcmk_delay_base and _max"))
    what = device.action_overrides.get(step.action, step.action.value)
    tries = device.tries_of(step.action)
    what += f" (up to {tries} tries)" if tries > 1 else ""
    source = _source(device, step.action, "share of fencing-timeout")
    if step.is_required:
        links.append(_item(tier, name, what, limit, source))
    else:
        links.append(
            ChainItem(
                level=tier.index,
                device=name,
                what=f"{what} (resource recovery does not wait for this step)",
                seconds=limit,
                source=source,
                counts=False,
            )
        )
    if check:
        source = _source(device, FenceAction.STATUS, "default query timeout")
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


def _verify_timeout(step: Step, settings: Settings) -> float:
    return (
        query_timeout(step.device, FenceAction.STATUS, settings) if step.verify else 0.0
    )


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
