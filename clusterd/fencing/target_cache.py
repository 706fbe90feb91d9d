"""Cache which nodes each fence device can fence, from its `list` output.

If a device's first `list` fails, it is queried with `status` per target from then on,
unless `pcmk_host_check` is set. After a later failure the old list stays in use.
"""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.fencing.agent_result import Answer, has_succeeded
from clusterd.fencing.device import Device, HostCheck
from clusterd.model.fence_hosts import parse_listing
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName

Query: TypeAlias = tuple[ResourceName, FenceAction, NodeName | None]
"""A device, the action (`list` or `status`), and the target of a `status`."""


@dataclass(frozen=True, slots=True)
class _Listing:
    names: frozenset[str]
    asked_at: float


class TargetCache:
    """The target lists reported by devices."""

    def __init__(self) -> None:
        self._listings: dict[ResourceName, _Listing] = {}
        self._by_status: set[ResourceName] = set()

    def forget(self, device: ResourceName) -> None:
        """Drop the cached data of a device whose configuration has changed."""
        self._listings.pop(device, None)
        self._by_status.discard(device)

    def needed_query(
        self, device: Device, target: NodeName, now: float, cache: float
    ) -> Query | None:
        """Return the query that must run before `can_fence`, or None."""
        if self._is_by_status(device):
            return device.name, FenceAction.STATUS, target
        if device.check is not HostCheck.DYNAMIC_LIST:
            return None
        known = self._listings.get(device.name)
        if known is not None and now - known.asked_at < cache:
            return None
        return device.name, FenceAction.LIST, None

    def needs_query(self, device: Device) -> bool:
        """Return whether the device's targets are unknown without a query."""
        is_unlisted = (
            device.check is HostCheck.DYNAMIC_LIST and device.name not in self._listings
        )
        return is_unlisted or self._is_by_status(device)

    def record_list(self, device: Device, answer: Answer, now: float) -> None:
        """Record the result of a `list` call."""
        known = self._listings.get(device.name)
        if has_succeeded(FenceAction.LIST, answer):
            names = parse_listing(answer.stdout)
            self._listings[device.name] = _Listing(names, now)
        elif known is not None:
            self._listings[device.name] = _Listing(known.names, now)
        elif not device.check_is_configured and device.supports(FenceAction.STATUS):
            self._by_status.add(device.name)

    def can_fence(
        self, device: Device, target: NodeName, statuses: frozenset[ResourceName]
    ) -> bool:
        """Return whether the device can fence the target.

        `statuses` are the devices whose `status` query for the target succeeded.
        """
        if self._is_by_status(device):
            return device.name in statuses
        match device.check:
            case HostCheck.STATIC_LIST:
                return device.lists(target)
            case HostCheck.DYNAMIC_LIST:
                known = self._listings.get(device.name)
                names = known.names if known is not None else frozenset()
                return bool(names & {target.lower(), device.alias(target).lower()})
            case HostCheck.NONE | HostCheck.STATUS:
                return True

    def _is_by_status(self, device: Device) -> bool:
        return device.check is HostCheck.STATUS or device.name in self._by_status
