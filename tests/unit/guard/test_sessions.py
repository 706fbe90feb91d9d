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
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 101.0
    enforcer.tick()

    lease(enforcer, 120.0)
    response = enforcer.handle(VIP)

    assert response is not None
    assert response["ok"] is False
    assert [each["event"] for each in enforcer.events] == ["released", "released"]


def test_the_word_given_outlives_the_guard() -> None:
    """A new guard refuses the session that the old one released."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 101.0
    enforcer.tick()

    successor = make_enforcer(kernel)
    successor.resume(kernel.state)
    lease(successor, 120.0)

    assert successor.attached_event()["released"] == 1
    assert successor.handle(VIP) != {"ok": True}


def test_a_new_session_begins_with_nothing_held() -> None:
    """It exists because the node was evicted: what it held may be elsewhere."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0, db="process")
    enforcer.handle(VIP)

    lease(enforcer, 120.0, session=2)

    assert kernel.valid == {}
    assert "kill db" in kernel.log
    assert enforcer.events == [{"event": "released", "at": 100.0, "session": 1}]
    assert enforcer.handle(VIP) == {"ok": True}


def test_a_message_of_an_earlier_session_changes_nothing() -> None:
    """It was under way while the new one began."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0, session=2)
    enforcer.handle(VIP)

    lease(enforcer, 90.0, session=1)

    assert enforcer._addresses.held == (VIP,)
    assert enforcer.deadline() == 110.0


def test_a_session_with_survivors_is_forfeited_but_not_released() -> None:
    """No lease any more, and no word that it is over."""
    kernel = FakeKernel(unkillable={"db"})
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, db="process")
    kernel.now = 101.0

    enforcer.tick()
    after(1.0, kernel, enforcer)
    lease(enforcer, 120.0)

    assert enforcer.attached_event()["released"] == 0
    assert enforcer.attached_event()["forfeited"] == 1
    assert {str(each["event"]) for each in enforcer.events} == {"stuck"}
    assert enforcer.handle(VIP) != {"ok": True}


def test_what_was_begun_while_the_guard_stood_still_is_killed_as_well() -> None:
    """The daemon told of it, but the guard let go before it came to read that.

    Spared, the process ran on although the node had said "released".
    """
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, db="process")
    kernel.now = 105.0
    enforcer.tick()
    enforcer.events.clear()
    kernel.log.clear()

    lease(enforcer, 106.0, db="process", web="process", vip="kernel")

    assert [each for each in kernel.log if each.startswith("kill")] == [
        "kill db",
        "kill web",
    ]
    assert enforcer.events == [{"event": "released", "at": 105.0, "session": 1}]


def test_what_was_killed_and_begun_again_is_killed_again() -> None:
    """A daemon that has not heard yet that it is over recovers what "failed"."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, web="process")
    kernel.now = 105.0
    enforcer.tick()
    kernel.log.clear()

    lease(enforcer, 106.2, web="process")

    assert kernel.log[0] == "kill web"
    assert enforcer.events[-1]["event"] == "released"


def test_a_latecomer_that_cannot_be_killed_is_stuck() -> None:
    """And is killed again until it is gone."""
    kernel = FakeKernel(unkillable={"web"})
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 105.0
    enforcer.tick()

    lease(enforcer, 106.0, web="process")
    after(1.0, kernel, enforcer)

    assert enforcer.events[-1] == {"event": "stuck", "resources": ["web"]}
    assert enforcer.deadline() == 106.0 + KILL_RETRY_INTERVAL


def test_a_question_is_answered_when_all_it_names_is_gone() -> None:
    """The daemon begins nothing more, and knows better what there was."""
    kernel = FakeKernel(unkillable={"web"})
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 101.0
    enforcer.tick()
    enforcer.events.clear()

    question = Lease(until=90.0, session=1, exclusive={"web": "process"}, asked=101.5)
    enforcer.handle(question)
    after(1.0, kernel, enforcer)
    stuck = list(enforcer.events)
    kernel.unkillable.clear()
    kernel.now += KILL_RETRY_INTERVAL
    enforcer.tick()

    assert stuck == [{"event": "stuck", "resources": ["web"]}]
    (released,) = enforcer.events[1:]
    assert (released["event"], released["asked"]) == ("released", 101.5)


def test_a_daemon_that_is_behind_ends_nothing_of_a_later_session() -> None:
    """It has just started, and reads in its log what was long ago."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, db="process")
    kernel.now = 101.0
    enforcer.tick()
    lease(enforcer, 110.0, session=2, db="process")
    kernel.log.clear()

    lease(enforcer, 90.0, db="process")

    assert kernel.log == []
    assert enforcer.deadline() == 110.0


def test_an_agent_that_hung_since_an_earlier_session_gets_no_address() -> None:
    """By now it may have been ordered elsewhere."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 101.0
    enforcer.tick()
    lease(enforcer, 110.0, session=2)

    late = enforcer.handle(replace(VIP, session=1))
    prompt = enforcer.handle(replace(VIP, session=2))

    assert late is not None
    assert late["reason"] == "it was ordered in session 1, which is over"
    assert prompt == {"ok": True}


def test_an_address_the_kernel_would_not_take_is_tried_again() -> None:
    """Nothing is released before it is gone."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    kernel.is_locked = True
    lease(enforcer, 90.0)
    stuck = list(enforcer.events)
    kernel.is_locked = False

    lease(enforcer, 90.0)

    assert stuck == [{"event": "stuck", "resources": ["vip"]}]
    assert kernel.valid == {}
    assert enforcer.events[-1]["event"] == "released"


def test_what_only_a_reset_ends_is_overdue_with_the_lease() -> None:
    """Class fence: the watchdog is not fed any more."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, disk="fence")
    during = enforcer.is_overdue
    kernel.now = 101.0

    enforcer.tick()

    assert not during
    assert enforcer.is_overdue


def test_what_was_never_begun_under_a_lease_resets_nothing() -> None:
    """A daemon asks about a session in which this machine ran nothing."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)

    question = Lease(until=90.0, session=3, exclusive={"disk": "fence"}, asked=99.0)
    enforcer.handle(question)

    assert not enforcer.is_overdue
    assert enforcer.events[-1]["event"] == "released"


@pytest.mark.parametrize("is_overtaken", [False, True])
def test_what_was_begun_while_we_stood_still_is_overdue(*, is_overtaken: bool) -> None:
    """The daemon did not wait until we had read what it may start."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    kernel.now = 102.0
    late = Lease(until=101.5, session=1, exclusive={"disk": "fence"}, sent=100.5)
    asked = Lease(until=101.0, session=1, exclusive={"disk": "fence"}, sent=102.0)

    if is_overtaken:
        enforcer.track_lease(late)
        enforcer.handle(asked)
    else:
        enforcer.handle(late)

    assert enforcer.is_overdue


def test_a_process_that_survives_is_overdue_until_it_is_gone() -> None:
    """A hanging disk: the watchdog decides whether to wait for it."""
    kernel = FakeKernel(unkillable={"db"})
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, db="process")
    kernel.now = 101.0
    enforcer.tick()
    after(1.0, kernel, enforcer)
    first = enforcer.is_overdue
    kernel.unkillable.clear()
    kernel.now += KILL_RETRY_INTERVAL
    enforcer.tick()

    assert first
    assert not enforcer.is_overdue
