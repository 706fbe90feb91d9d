"""Property tests of the fencer under arbitrary device results and node losses."""

from collections import Counter, deque

from hypothesis import given
from hypothesis import strategies as st

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device import Delay, Device, HostCheck
from clusterd.fencing.inputs import Confirm
from clusterd.fencing.request import Entry, Origin
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Level
from clusterd.fencing.views import preview_target
from clusterd.model.fencing import FenceAction, FencingState
from tests.unit.fencing.site import (
    DONE,
    MUTE,
    OFF,
    REFUSED,
    Site,
    level,
    node,
    request,
    switch,
)

NAMES = ("a", "b", "c")
ANSWERS = st.sampled_from([DONE, DONE, OFF, REFUSED, MUTE, Answer(error="gone")])
ABILITIES = st.sampled_from(
    [
        frozenset({"on", "off", "reboot", "status"}),
        frozenset({"on", "off", "status"}),
        frozenset({"off"}),
        frozenset({"on", "off", "reboot"}),
        frozenset({"off", "status", "list"}),
    ]
)
ACTIONS = st.sampled_from([FenceAction.OFF, FenceAction.REBOOT])
CHECKS = st.sampled_from(
    [*3 * [HostCheck.NONE], HostCheck.STATUS, HostCheck.DYNAMIC_LIST]
)
SETTINGS = Settings()


@st.composite
def devices(draw: st.DrawFn) -> tuple[Device, ...]:
    """Up to three devices of all kinds."""
    names = NAMES[: draw(st.integers(1, 3))]
    return tuple(
        switch(
            name,
            actions=draw(ABILITIES),
            check=draw(CHECKS),
            delay=Delay(base=draw(st.sampled_from([0.0, 3.0]))),
            tries={each: draw(st.integers(1, 3)) for each in FenceAction},
            verify=draw(st.booleans()),
        )
        for name in names
    )


@st.composite
def levels(draw: st.DrawFn, names: tuple[str, ...]) -> tuple[Level, ...]:
    """No level, or up to three for the nodes 1 and 4."""
    found = []
    for index in range(1, 1 + draw(st.sampled_from([0, 1, 1, 2, 3]))):
        chosen = draw(
            st.lists(
                st.sampled_from(names),
                min_size=min(len(names), draw(st.sampled_from([1, 2, 2]))),
                unique=True,
            )
        )
        found += [level(index, *chosen, of=1), level(index, *chosen, of=4)]
    return tuple(found)


@st.composite
def sites(draw: st.DrawFn) -> Site:
    """Build a site whose switches return arbitrary results."""
    own = draw(devices())
    names = tuple(each.name for each in own)
    site = Site(
        own,
        draw(levels(names)),
        SETTINGS,
        seconds=draw(st.sampled_from([0.0, 0.5, 2.0])),
        listing=draw(st.sampled_from(["1,node1\n2,node4", "node1"])),
    )
    for name in names:
        for action in FenceAction:
            site.scripts[name, action] = deque(draw(st.lists(ANSWERS, max_size=5)))
    return site


def _has_complete_level(site: Site, entry: Entry) -> bool:
    """Return whether the recorded agent results show a complete level."""
    own = {each.name: each for each in site.devices}
    named = [e.devices for e in site.levels if e.node == entry.target]
    groups = named or [(each,) for each in own]
    return any(
        all(_did(site, entry, own[each], is_alone=len(names) == 1) for each in names)
        for names in groups
    )


def _did(site: Site, entry: Entry, device: Device, *, is_alone: bool) -> bool:
    """Return whether one device did its part, and was seen off where it can tell."""
    reboots = entry.action is FenceAction.REBOOT and is_alone
    can_verify = device.verify and "status" in device.actions
    expected = (
        FenceAction.REBOOT
        if reboots and "reboot" in device.actions and not can_verify
        else FenceAction.OFF
    )
    answers = [
        (call.instruction.action, answer.status)
        for call, answer in site.answered
        if call.device == device.name and call.target == entry.target
    ]
    if (expected, 0) not in answers:
        return False
    if expected is FenceAction.REBOOT or not device.verify:
        return True
    afterwards = answers[answers.index((expected, 0)) :]
    return "status" not in device.actions or (FenceAction.STATUS, 2) in afterwards


@given(sites(), ACTIONS)
def test_success_implies_a_complete_level(site: Site, action: FenceAction) -> None:
    site.submit(request(action=action))
    site.run()

    entry = site.result()
    if entry.state is FencingState.SUCCEEDED:
        assert _has_complete_level(site, entry)


@given(sites(), st.lists(st.tuples(st.sampled_from([1, 4]), ACTIONS), max_size=5))
def test_busy_device_is_never_called(
    site: Site, wanted: list[tuple[int, FenceAction]]
) -> None:
    for number, (target, action) in enumerate(wanted):
        site.submit(request(f"r{number}", target=target, action=action))
        site.run(until=site.now + 0.7)
    site.run()

    assert not site.crowded


@given(sites(), ACTIONS)
def test_calls_stay_within_the_retry_limit(site: Site, action: FenceAction) -> None:
    site.submit(request(action=action))
    site.run()

    counts = Counter((e.device, e.instruction.action) for e in site.calls)
    for device in site.devices:
        named = [e for e in site.levels if e.node == node(1)]
        levels_in = sum(device.name in e.devices for e in named) if named else 1
        for each in FenceAction:
            extra = 1 if each in (FenceAction.STATUS, FenceAction.LIST) else 0
            tries = device.tries_of(each)
            if each is FenceAction.OFF:  # It may stand for the requested reboot.
                tries = max(tries, device.tries_of(action))
            allowed = levels_in * tries + extra
            assert counts[device.name, each] <= allowed


@given(sites(), ACTIONS)
def test_fencing_ends_within_its_timeout_chain(site: Site, action: FenceAction) -> None:
    view = preview_target(site.fencer.registry, node(1), action)
    asking = 2 * SETTINGS.status if site.devices else 0.0

    site.submit(request(action=action))
    site.run()

    assert site.finished_at[0] - 100.0 <= view.chain.total + asking + 1e-6


@given(
    sites(),
    st.lists(
        st.tuples(
            st.sampled_from(["ask", "confirm", "lose", "find", "operator"]),
            st.sampled_from([1, 4]),
            ACTIONS,
            st.floats(0.0, 5.0),
        ),
        max_size=12,
    ),
)
def test_every_request_is_answered_once(
    site: Site, story: list[tuple[str, int, FenceAction, float]]
) -> None:
    asked = []
    for number, (what, target, action, pause) in enumerate(story):
        match what:
            case "confirm":
                site.feed(Confirm(target=node(target), by="alice"))
            case "lose":
                site.set_alive(3)
            case "find":
                site.set_alive(2, 3)
            case _:
                asked.append(f"r{number}")
                origin = Origin.OPERATOR if what == "operator" else Origin.CLUSTER
                site.submit(
                    request(f"r{number}", target=target, action=action, origin=origin)
                )
        site.run(until=site.now + pause)
    site.run()

    answered = [each for done in site.finished for each in done.requests]
    assert sorted(answered) == sorted(asked)
    assert site.fencer.deadline() is None


@given(sites(), st.integers(2, 5))
def test_repeated_fencing_waits_for_the_backoff(site: Site, times: int) -> None:
    for number in range(times):
        site.submit(request(f"r{number}"))
        site.run()

    ends = site.finished_at
    calls = [
        (at, call)
        for at, call in zip(site.times, site.calls, strict=True)
        if call.instruction.action in (FenceAction.OFF, FenceAction.REBOOT)
    ]
    for end in ends:
        later = [at for at, _ in calls if at > end]
        assert all(at >= end + SETTINGS.backoff_first - 1e-6 for at in later)
