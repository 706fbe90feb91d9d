"""`TargetCache`: the cached `list` results of fence devices."""

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device import HostCheck
from clusterd.fencing.target_cache import TargetCache
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import REFUSED, node, switch

LISTING = switch("vms", actions=("off", "list", "status"), check=HostCheck.DYNAMIC_LIST)


def _listed(text: str) -> Answer:
    return Answer(status=0, stdout=text)


def _can(cache: TargetCache, number: int = 1) -> bool:
    return cache.can_fence(LISTING, node(number), frozenset())


def test_expired_list_is_queried_again() -> None:
    cache = TargetCache()
    cache.record_list(LISTING, _listed("node1"), 100.0)

    assert cache.needed_query(LISTING, node(1), 159.0, 60.0) is None
    assert cache.needed_query(LISTING, node(1), 160.0, 60.0) is not None


def test_failed_refresh_keeps_the_old_list() -> None:
    cache = TargetCache()
    cache.record_list(LISTING, _listed("node1"), 100.0)

    cache.record_list(LISTING, REFUSED, 200.0)

    assert _can(cache)
    assert cache.needed_query(LISTING, node(1), 210.0, 60.0) is None


def test_configured_list_check_does_not_fall_back_to_status() -> None:
    device = switch(
        "vms",
        actions=("list", "status"),
        check=HostCheck.DYNAMIC_LIST,
        check_is_configured=True,
    )
    cache = TargetCache()

    cache.record_list(device, REFUSED, 100.0)

    assert cache.needed_query(device, node(1), 100.0, 60.0) == (
        "vms",
        FenceAction.LIST,
        None,
    )


def test_list_may_contain_the_alias() -> None:
    device = switch(
        "vms", check=HostCheck.DYNAMIC_LIST, host_map={"node1": "Customer-7"}
    )
    cache = TargetCache()

    cache.record_list(device, _listed("customer-7"), 100.0)

    assert cache.can_fence(device, node(1), frozenset())


def test_changed_device_is_queried_again() -> None:
    cache = TargetCache()
    cache.record_list(LISTING, _listed("node1"), 100.0)

    cache.forget(LISTING.name)

    assert not _can(cache)
    assert cache.needs_query(LISTING)
