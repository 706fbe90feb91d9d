"""Sessions: what was let go stays so, and what nobody could let go is told."""

from dataclasses import replace

import pytest

from clusterd.guard.release import KILL_RETRY_INTERVAL
from clusterd.host.guard_protocol import (
    Lease,
)
from tests.unit.guard.fake_kernel import VIP, FakeKernel, after, lease, make_enforcer


def test_a_released_session_never_gets_anything_again() -> None:
    """The node said "released", and another one may hold everything by now."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 101.0
    switch.tick()

    lease(switch, 120.0)
    answer = switch.handle(VIP)

    assert answer is not None
    assert answer["ok"] is False
    assert [each["event"] for each in switch.events] == ["released", "released"]


def test_the_word_given_outlives_the_guard() -> None:
    """A new guard refuses the session that the old one released."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 101.0
    switch.tick()

    successor = make_enforcer(kernel)
    successor.resume(kernel.state)
    lease(successor, 120.0)

    assert successor.attached_event()["released"] == 1
    assert successor.handle(VIP) != {"ok": True}


def test_a_new_session_begins_with_nothing_held() -> None:
    """It exists because the node was evicted: what it held may be elsewhere."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 110.0, db="process")
    switch.handle(VIP)

    lease(switch, 120.0, session=2)

    assert kernel.valid == {}
    assert "kill db" in kernel.log
    assert switch.events == [{"event": "released", "at": 100.0, "session": 1}]
    assert switch.handle(VIP) == {"ok": True}


def test_a_message_of_an_earlier_session_changes_nothing() -> None:
    """It was under way while the new one began."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 110.0, session=2)
    switch.handle(VIP)

    lease(switch, 90.0, session=1)

    assert switch._addresses.held == (VIP,)
    assert switch.deadline() == 110.0


def test_a_session_with_survivors_is_forfeited_but_not_released() -> None:
    """No lease any more, and no word that it is over."""
    kernel = FakeKernel(unkillable={"db"})
    switch = make_enforcer(kernel)
    lease(switch, 101.0, db="process")
    kernel.now = 101.0

    switch.tick()
    after(1.0, kernel, switch)
    lease(switch, 120.0)

    assert switch.attached_event()["released"] == 0
    assert switch.attached_event()["forfeited"] == 1
    assert {str(each["event"]) for each in switch.events} == {"stuck"}
    assert switch.handle(VIP) != {"ok": True}


def test_what_was_begun_while_the_guard_stood_still_is_killed_as_well() -> None:
    """The daemon told of it, but the guard let go before it came to read that.

    Spared, the process ran on although the node had said "released".
    """
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0, db="process")
    kernel.now = 105.0
    switch.tick()
    switch.events.clear()
    kernel.log.clear()

    lease(switch, 106.0, db="process", web="process", vip="kernel")

    assert [each for each in kernel.log if each.startswith("kill")] == [
        "kill db",
        "kill web",
    ]
    assert switch.events == [{"event": "released", "at": 105.0, "session": 1}]


def test_what_was_killed_and_begun_again_is_killed_again() -> None:
    """A daemon that has not heard yet that it is over recovers what "failed"."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0, web="process")
    kernel.now = 105.0
    switch.tick()
    kernel.log.clear()

    lease(switch, 106.2, web="process")

    assert kernel.log[0] == "kill web"
    assert switch.events[-1]["event"] == "released"


def test_a_latecomer_that_cannot_be_killed_is_stuck() -> None:
    """And is killed again until it is gone."""
    kernel = FakeKernel(unkillable={"web"})
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 105.0
    switch.tick()

    lease(switch, 106.0, web="process")
    after(1.0, kernel, switch)

    assert switch.events[-1] == {"event": "stuck", "resources": ["web"]}
    assert switch.deadline() == 106.0 + KILL_RETRY_INTERVAL


def test_a_question_is_answered_when_all_it_names_is_gone() -> None:
    """The daemon begins nothing more, and knows better what there was."""
    kernel = FakeKernel(unkillable={"web"})
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 101.0
    switch.tick()
    switch.events.clear()

    question = Lease(until=90.0, session=1, exclusive={"web": "process"}, asked=101.5)
    switch.handle(question)
    after(1.0, kernel, switch)
    stuck = list(switch.events)
    kernel.unkillable.clear()
    kernel.now += KILL_RETRY_INTERVAL
    switch.tick()

    assert stuck == [{"event": "stuck", "resources": ["web"]}]
    (released,) = switch.events[1:]
    assert (released["event"], released["asked"]) == ("released", 101.5)


def test_a_daemon_that_is_behind_ends_nothing_of_a_later_session() -> None:
    """It has just started, and reads in its log what was long ago."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0, db="process")
    kernel.now = 101.0
    switch.tick()
    lease(switch, 110.0, session=2, db="process")
    kernel.log.clear()

    lease(switch, 90.0, db="process")

    assert kernel.log == []
    assert switch.deadline() == 110.0


def test_an_agent_that_hung_since_an_earlier_session_gets_no_address() -> None:
    """By now it may have been ordered elsewhere."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 101.0
    switch.tick()
    lease(switch, 110.0, session=2)

    late = switch.handle(replace(VIP, session=1))
    prompt = switch.handle(replace(VIP, session=2))

    assert late is not None
    assert late["reason"] == "it was ordered in session 1, which is over"
    assert prompt == {"ok": True}


def test_an_address_the_kernel_would_not_take_is_tried_again() -> None:
    """Nothing is released before it is gone."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 110.0)
    switch.handle(VIP)
    kernel.is_locked = True
    lease(switch, 90.0)
    stuck = list(switch.events)
    kernel.is_locked = False

    lease(switch, 90.0)

    assert stuck == [{"event": "stuck", "resources": ["vip"]}]
    assert kernel.valid == {}
    assert switch.events[-1]["event"] == "released"


def test_what_only_a_reset_ends_is_overdue_with_the_lease() -> None:
    """Class fence: the watchdog is not fed any more."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0, disk="fence")
    during = switch.is_overdue
    kernel.now = 101.0

    switch.tick()

    assert not during
    assert switch.is_overdue


def test_what_was_never_begun_under_a_lease_resets_nothing() -> None:
    """A daemon asks about a session in which this machine ran nothing."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)

    question = Lease(until=90.0, session=3, exclusive={"disk": "fence"}, asked=99.0)
    switch.handle(question)

    assert not switch.is_overdue
    assert switch.events[-1]["event"] == "released"


@pytest.mark.parametrize("is_overtaken", [False, True])
def test_what_was_begun_while_we_stood_still_is_overdue(*, is_overtaken: bool) -> None:
    """The daemon did not wait until we had read what it may start."""
    kernel = FakeKernel()
    switch = make_enforcer(kernel)
    lease(switch, 101.0)
    kernel.now = 102.0
    late = Lease(until=101.5, session=1, exclusive={"disk": "fence"}, sent=100.5)
    asked = Lease(until=101.0, session=1, exclusive={"disk": "fence"}, sent=102.0)

    if is_overtaken:
        switch.track_lease(late)
        switch.handle(asked)
    else:
        switch.handle(late)

    assert switch.is_overdue


def test_a_process_that_survives_is_overdue_until_it_is_gone() -> None:
    """A hanging disk: the watchdog decides whether to wait for it."""
    kernel = FakeKernel(unkillable={"db"})
    switch = make_enforcer(kernel)
    lease(switch, 101.0, db="process")
    kernel.now = 101.0
    switch.tick()
    after(1.0, kernel, switch)
    first = switch.is_overdue
    kernel.unkillable.clear()
    kernel.now += KILL_RETRY_INTERVAL
    switch.tick()

    assert first
    assert not switch.is_overdue
