"""The steps of a fencing level and their derived timeouts."""

import pytest

from clusterd.fencing.device import Delay, Device, HostCheck
from clusterd.fencing.settings import Settings
from clusterd.fencing.timeouts import Chain, derive_chain, query_timeout, steps_of
from clusterd.fencing.topology import Tier
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import node, switch


def _chain(
    *groups: tuple[Device, ...],
    action: FenceAction = FenceAction.REBOOT,
    delay: float = 0.0,
    settings: Settings | None = None,
) -> Chain:
    found = [Tier(index=i, devices=group) for i, group in enumerate(groups, 1)]
    chosen = settings if settings is not None else Settings()
    return derive_chain(node(1), action, found, chosen, delay=delay)


def _steps(chain: Chain) -> list[tuple[str, float]]:
    return [(f"{e.level} {e.device or '-'} {e.what}", e.seconds) for e in chain.links]


def test_single_device_gets_the_whole_timeout() -> None:
    chain = _chain((switch("a"),))

    assert _steps(chain) == [
        ("1 a off (up to 2 tries)", 60.0),
        ("1 a verify that the node is off (status)", 60.0),
        ("1 a on (up to 2 tries)", 60.0),
    ]
    assert chain.overrun is None


def test_delays_and_explicit_timeouts_are_subtracted_first() -> None:
    slow = switch("a", delay=Delay(base=5.0))
    fixed = switch("b", timeouts={FenceAction.OFF: 12.0, FenceAction.STATUS: 3.0})
    chain = _chain((slow, fixed), action=FenceAction.OFF, delay=10.0)

    assert _steps(chain) == [
        ("1 - delay requested before fencing", 10.0),
        ("1 a delay", 5.0),
        ("1 a off (up to 2 tries)", 33.0),
        ("1 a verify that the node is off (status)", 33.0),
        ("1 b off (up to 2 tries)", 12.0),
        ("1 b verify that the node is off (status)", 12.0),
    ]
    assert chain.total == 60.0 + 33.0 + 12.0
    assert chain.overrun is None


def test_power_on_steps_do_not_count() -> None:
    chain = _chain((switch("a"), switch("b")))

    assert [each.counts for each in chain.links] == [True] * 4 + [False] * 2
    assert chain.total == 60.0 + 2 * 30.0


def test_each_level_gets_the_whole_timeout() -> None:
    chain = _chain((switch("a"),), (switch("b"),), delay=20.0)

    assert [each.total for each in chain.tiers] == [100.0, 120.0]
    assert _steps(chain)[-3] == ("2 b off (up to 2 tries)", 60.0)


def test_overrun_names_the_needed_timeout() -> None:
    chain = _chain((switch("a", timeouts={FenceAction.REBOOT: 120.0}),))

    assert chain.overrun == (
        "fencing level 1 needs up to 120 s to fence node1, but fencing-timeout is 60"
        " s; set fencing-timeout to 120 s or more, or reduce the fencing delays and"
        " pcmk_*_timeout"
    )


def test_share_below_the_minimum_is_an_overrun() -> None:
    chain = _chain((switch("a", delay=Delay(base=59.0)),))

    assert chain.tiers[0].limits[0].timeout == 3.0
    assert chain.overrun is not None


def test_queries_run_first_and_in_parallel() -> None:
    listing = switch(
        "a", check=HostCheck.DYNAMIC_LIST, timeouts={FenceAction.LIST: 25.0}
    )
    asking = switch("b", check=HostCheck.STATUS)
    chain = _chain((listing,), (asking,))

    assert _steps(chain)[:2] == [
        ("0 a check that the device can fence the node (list)", 25.0),
        ("0 b check that the device can fence the node (status)", 10.0),
    ]
    assert chain.total == 25.0 + 120.0 + 120.0


@pytest.mark.parametrize("delay", [0.0, 7.0, 30.0])
@pytest.mark.parametrize("count", [1, 2, 3])
@pytest.mark.parametrize("action", [FenceAction.OFF, FenceAction.REBOOT])
def test_derived_timeouts_add_up_to_the_level_timeout(
    delay: float, count: int, action: FenceAction
) -> None:
    devices = tuple(switch(name) for name in "abc"[:count])
    settings = Settings(timeout=120.0)
    chain = _chain(devices, action=action, delay=delay, settings=settings)

    checks = 120.0 - delay
    assert chain.total == pytest.approx(120.0 + checks)
    assert chain.overrun is None


def test_query_timeout_is_capped_by_the_level_timeout() -> None:
    assert query_timeout(switch("a"), FenceAction.LIST, Settings(timeout=4.0)) == 4.0


def _words(action: FenceAction, *devices: Device) -> list[str]:
    return [
        f"{each.action.value} {each.device.name}"
        + ("" if each.is_required else " after")
        + (" verified" if each.verify else "")
        for each in steps_of(Tier(index=1, devices=devices), action)
    ]


@pytest.mark.parametrize(
    ("actions", "overrides", "expected"),
    [
        ("on off reboot status", {}, ["off a verified", "on a after"]),
        ("off reboot status", {}, ["off a verified"]),
        ("on off status", {}, ["off a verified"]),
        ("off", {}, ["off a"]),
        ("reboot", {}, ["reboot a"]),
        ("on off reboot", {}, ["reboot a"]),
        ("on off reboot status", {"reboot": "off"}, ["off a verified"]),
        ("on off reboot status", {"reboot": "poweroff"}, ["off a verified"]),
        (
            "on off reboot status",
            {"reboot": "reboot"},
            ["off a verified", "on a after"],
        ),
        ("on off reset status", {"reboot": "reset"}, ["reboot a"]),
        ("on off reboot status", {"off": "reboot"}, ["reboot a"]),
        ("on cut reboot status", {"off": "cut"}, ["off a verified", "on a after"]),
    ],
)
def test_reboot_steps_depend_on_the_agents_actions(actions, overrides, expected):
    named = {FenceAction(key): value for key, value in overrides.items()}
    device = switch("a", actions=actions.split(), action_overrides=named)

    assert _words(FenceAction.REBOOT, device) == expected


@pytest.mark.parametrize("key", [FenceAction.REBOOT, FenceAction.OFF])
def test_off_of_a_reboot_has_the_configured_timeout_and_retries(key) -> None:
    device = switch("a", timeouts={FenceAction.OFF: 7.0, key: 60.0}, tries={key: 3})

    chain = _chain((device,))

    assert _steps(chain)[0] == ("1 a off (up to 3 tries)", 60.0)
    assert chain.links[0].source == f"pcmk_{key.value}_timeout"
    assert chain.overrun is None


def test_reboot_with_several_devices_is_off_then_on() -> None:
    assert _words(FenceAction.REBOOT, switch("a"), switch("b")) == [
        "off a verified",
        "off b verified",
        "on a after",
        "on b after",
    ]


def test_some_devices_stay_off_after_an_emulated_reboot() -> None:
    devices = (
        switch("meant", action_overrides={FenceAction.REBOOT: "off"}),
        switch("unable", actions=("off", "status")),
        switch("fabric", unfences=True),
    )

    assert _words(FenceAction.REBOOT, *devices) == [
        "off meant verified",
        "off unable verified",
        "off fabric verified",
    ]


def test_verification_can_be_disabled() -> None:
    assert _words(FenceAction.OFF, switch("a", verify=False)) == ["off a"]
