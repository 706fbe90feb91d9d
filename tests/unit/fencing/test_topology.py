"""Fencing levels, and device selection without them."""

import pytest

from clusterd.fencing.device import Device, HostCheck
from clusterd.fencing.topology import Level, Tier, Topology, tiers
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName
from tests.unit.fencing.site import level, node, switch

A, B = ResourceName("a"), ResourceName("b")


def _names(found: tuple[Tier, ...]) -> list[list[str]]:
    return [[each.name for each in tier.devices] for tier in found]


def _tiers(
    action: FenceAction,
    devices: tuple[Device, ...],
    *levels: Level,
    unable: tuple[str, ...] = (),
) -> list[list[str]]:
    found = tiers(
        node(1),
        action,
        devices,
        Topology(levels),
        lambda device: device.name not in unable,
    )
    return _names(found)


def test_levels_are_sorted_by_index() -> None:
    devices = (switch("a"), switch("b"))

    assert _tiers(FenceAction.OFF, devices, level(2, "a"), level(1, "b")) == [
        ["b"],
        ["a"],
    ]


def test_level_with_an_incapable_device_is_skipped() -> None:
    devices = (switch("a"), switch("b"))
    levels = (level(1, "a", "b"), level(2, "b"))

    assert _tiers(FenceAction.OFF, devices, *levels, unable=("a",)) == [["b"]]


def test_level_with_an_unknown_device_is_skipped() -> None:
    assert _tiers(FenceAction.OFF, (switch("a"),), level(1, "a", "b")) == []


def test_name_beats_pattern_and_pattern_beats_attribute() -> None:
    by_name = level(1, "a")
    by_pattern = Level(index=1, devices=(B,), pattern="^node[0-9]$")
    by_attribute = Level(index=1, devices=(A, B), attribute="rack", value="r1")
    attributes = {
        node(1): {"rack": "r1"},
        node(2): {"rack": "r1"},
        NodeName("db"): {"rack": "r1"},
    }
    topology = Topology((by_attribute, by_pattern, by_name), attributes)

    assert topology.levels_of(NodeName("NODE1")) == (by_name,)
    assert topology.levels_of(node(2)) == (by_pattern,)
    assert topology.levels_of(NodeName("db")) == (by_attribute,)
    assert topology.levels_of(NodeName("other")) == ()


def test_invalid_pattern_never_matches() -> None:
    topology = Topology((Level(index=1, devices=(A,), pattern="("),))

    assert topology.levels_of(node(1)) == ()


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        (
            {"index": 0, "devices": (A,), "node": node(1)},
            "level 0 is not between 1 and 9",
        ),
        ({"index": 1, "devices": (), "node": node(1)}, "has no fence device"),
        ({"index": 1, "devices": (A,)}, "exactly one target"),
        (
            {"index": 1, "devices": (A,), "node": node(1), "pattern": "x"},
            "exactly one target",
        ),
    ],
)
def test_invalid_level_is_refused(fields: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Level(**fields)  # type: ignore[arg-type]  # Invalid on purpose.


def test_devices_without_topology_are_alternatives_by_priority() -> None:
    devices = (
        switch("b"),
        switch("a"),
        switch("c", priority=1),
    )

    assert _tiers(FenceAction.OFF, devices) == [["c"], ["a"], ["b"]]


def test_device_without_the_action_is_skipped() -> None:
    devices = (switch("a", actions=("reboot",)), switch("b", actions=("off",)))

    assert _tiers(FenceAction.OFF, devices) == [["b"]]
    assert _tiers(FenceAction.REBOOT, devices) == [["a"], ["b"]]


def test_unfencing_needs_all_unfencing_devices() -> None:
    devices = (switch("a", unfences=True), switch("b", unfences=True), switch("c"))

    assert _tiers(FenceAction.ON, devices) == [["a", "b"]]


def test_host_check_applies_within_a_level() -> None:
    device = switch("a", check=HostCheck.STATIC_LIST)

    assert _tiers(FenceAction.OFF, (device,), level(1, "a"), unable=("a",)) == []
