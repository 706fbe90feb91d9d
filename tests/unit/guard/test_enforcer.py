"""The dead man's switch with a clock that is moved by hand and a kernel of lists."""

import pytest

from clusterd.guard.release import KILL_RETRY_INTERVAL
from clusterd.guard.state_file import GuardState
from clusterd.host.guard_protocol import Hold, Lease, Release, StatusRequest
from clusterd.netlink.addresses import Address, Removal
from tests.unit.guard.fake_kernel import (
    OTHER,
    VIP,
    FakeKernel,
    after,
    lease,
    make_enforcer,
)


def test_a_held_address_has_both_clocks_wound_up_to_the_deadline() -> None:
    """Milliseconds in the filter, whole seconds (rounded up) in the lifetime."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 102.5)

    response = enforcer.handle(VIP)

    assert response == {"ok": True}
    assert kernel.leased == {VIP.address.ip: 2.5}
    assert kernel.valid == {VIP.address: 3}


def test_an_address_is_noted_before_it_is_taken() -> None:
    """Killed in between, a new guard must know it."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 102.5)

    enforcer.handle(VIP)

    assert kernel.log.index("note 1") < kernel.log.index("put 192.0.2.9 3")


@pytest.mark.parametrize(
    ("until", "reason"),
    [
        (None, "this node has no lease yet"),
        (100.04, "this node has no valid lease"),
    ],
)
def test_nothing_is_held_without_a_lease_worth_having(
    until: float | None, reason: str
) -> None:
    """With less than 50 ms left an address would be gone before it is announced."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    if until is not None:
        lease(enforcer, until)

    response = enforcer.handle(VIP)

    assert response is not None
    assert reason in str(response["reason"])
    assert kernel.valid == {}


def test_the_end_comes_in_order_addresses_processes_word() -> None:
    """Clients first: they must not reach a service that is being killed."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 103.0, vip="kernel", db="process", shared="fence")
    enforcer.handle(VIP)
    kernel.log.clear()
    kernel.now = 103.0

    enforcer.tick()

    assert kernel.log[:3] == ["delete 192.0.2.9", "withdraw 192.0.2.9", "kill db"]
    assert enforcer.events == [{"event": "released", "at": 103.0, "session": 1}]
    assert enforcer.deadline() is None


def test_a_renewal_after_the_deadline_was_missed_still_counts() -> None:
    """The lease is what the daemon says now: nobody else may have taken over."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    enforcer.handle(VIP)
    kernel.now = 101.2

    lease(enforcer, 104.0)
    enforcer.tick()

    assert enforcer.events == []
    assert kernel.leased[VIP.address.ip] == pytest.approx(2.8)
    status = enforcer.handle(StatusRequest())
    assert status is not None
    assert status["late_renewals"] == 1


def test_a_lease_in_the_past_releases_now() -> None:
    """How the daemon gives up everything: eviction, shutdown."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)

    lease(enforcer, 90.0, db="process")

    assert kernel.valid == {}
    assert "kill db" in kernel.log
    assert enforcer.events == [{"event": "released", "at": 100.0, "session": 1}]


def test_a_renewal_that_came_too_late_is_undone() -> None:
    """Frozen between looking at the clock and telling the kernel (CONSENSUS 2.4)."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    enforcer.handle(VIP)
    kernel.slow = 5.0

    lease(enforcer, 102.0)

    assert kernel.valid == {}
    assert kernel.leased == {}
    assert enforcer.events[-1]["event"] == "released"


def test_a_renewal_that_was_interrupted_is_repeated_with_fresh_times() -> None:
    """Otherwise the timeout would end after the deadline by the interruption."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    kernel.slow_filter = 0.5

    lease(enforcer, 110.0)

    assert kernel.leased[VIP.address.ip] == pytest.approx(9.0), "not 10.0"


def test_an_address_that_somebody_removed_is_not_brought_back() -> None:
    """Neither an operator's nor an agent's removal is undone by a renewal."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    addresses = enforcer._addresses
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    enforcer.handle(OTHER)
    del kernel.valid[VIP.address]

    enforcer.report_lost(addresses.notice([Removal(ip=VIP.address.ip, port=0)]))
    lease(enforcer, 111.0)

    assert list(kernel.valid) == [OTHER.address]
    assert enforcer.events == [
        {"event": "lost", "resource": "vip", "address": VIP.address.ip}
    ]
    assert kernel.state.held == (OTHER,)


def test_our_own_removal_of_an_address_held_again_is_no_loss() -> None:
    """Notices arrive later than the address does."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    enforcer.handle(Release(resource="vip", ip=VIP.address.ip))
    enforcer.handle(VIP)

    lost = enforcer._addresses.notice([Removal(ip=VIP.address.ip, port=kernel.port)])

    assert lost == ()
    assert enforcer._addresses.held == (VIP,)


def test_a_vanished_interface_costs_only_its_own_addresses() -> None:
    """The others are renewed all the same."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    gone = Hold(resource="lan", address=Address(ip="192.0.2.10", prefix=24, nic="eth1"))
    lease(enforcer, 110.0)
    enforcer.handle(gone)
    enforcer.handle(VIP)
    kernel.broken_nic = "eth1"

    lease(enforcer, 120.0)

    assert enforcer._addresses.held == (VIP,)
    assert kernel.valid[VIP.address] == 20
    assert [each["event"] for each in enforcer.events] == ["lost"]


def test_many_lifetimes_are_extended_in_turns_and_outlast_the_lease():
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 103.0)
    for number in range(600):
        address = Address(ip=f"2001:db8::1:{number}", prefix=64, nic="eth0")
        kernel.valid[address] = 3
    held = tuple(Hold(resource=each.ip, address=each) for each in kernel.valid)
    enforcer.resume(GuardState(held=held, lease=Lease(until=103.0, session=1)))
    ends = {each.ip: 100.0 + valid for each, valid in kernel.valid.items()}

    for _ in range(20):
        kernel.now += 0.25
        kernel.log.clear()
        lease(enforcer, kernel.now + 3.0)
        puts = [each.split() for each in kernel.log if each.startswith("put")]
        ends |= {ip: kernel.now + int(valid) for _, ip, valid in puts}

        assert len(puts) <= 200
        assert all(3.0 <= end - kernel.now < 6.0 for end in ends.values())


def test_a_flushed_filter_is_built_anew() -> None:
    """A firewall was reloaded; every address is leased again in one batch."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    enforcer.handle(OTHER)
    kernel.is_flushed = True
    kernel.leased.clear()

    lease(enforcer, 111.0)

    assert set(kernel.leased) == {VIP.address.ip, OTHER.address.ip}


def test_processes_that_survive_are_told_and_killed_again() -> None:
    """`released` is only said when nothing is left."""
    kernel = FakeKernel(unkillable={"db"})
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0, db="process", web="process")
    kernel.now = 101.0

    enforcer.tick()
    after(1.0, kernel, enforcer)
    first = list(enforcer.events)
    kernel.unkillable.clear()
    kernel.now += KILL_RETRY_INTERVAL
    enforcer.tick()

    assert first == [{"event": "stuck", "resources": ["db"]}]
    assert enforcer.events[1:] == [
        {"event": "released", "at": 102.0 + KILL_RETRY_INTERVAL, "session": 1}
    ]


def test_without_a_filter_lifetimes_are_rounded_down_and_trimmed() -> None:
    """So the kernel, up to 1 s late, stays within 1.25 s, and is never early."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel, with_nft=False)
    lease(enforcer, 102.7)
    enforcer.handle(VIP)
    first = kernel.valid[VIP.address]
    trim = enforcer.deadline()
    assert trim is not None
    kernel.now = trim

    enforcer.tick()

    assert first == 2
    assert trim == pytest.approx(101.7)
    assert kernel.valid[VIP.address] == 1, "ends exactly at the deadline"
    assert enforcer.deadline() == 102.7


def test_a_new_guard_resumes_what_the_old_one_knew() -> None:
    """Deadline, addresses that are still there, and whom to kill."""
    kernel = FakeKernel(valid={VIP.address: 2})
    enforcer = make_enforcer(kernel)
    lease = Lease(until=101.0, session=1, exclusive={"db": "process"})

    enforcer.resume(GuardState(held=(VIP, OTHER), lease=lease))
    held = enforcer._addresses.held
    kernel.now = 101.0
    enforcer.tick()

    assert held == (VIP,), "the other one vanished meanwhile"
    assert kernel.valid == {}
    assert "kill db" in kernel.log


def test_the_same_address_on_another_interface_is_refused() -> None:
    """Two resources that want one address are a mistake worth a sentence."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    enforcer.handle(VIP)
    rival = Hold(
        resource="rival", address=Address(ip=VIP.address.ip, prefix=24, nic="eth1")
    )

    response = enforcer.handle(rival)

    assert response is not None
    assert "already held on eth0 for `vip`" in str(response["reason"])
    assert enforcer._addresses.held == (VIP,)


def test_what_cannot_be_noted_is_not_held() -> None:
    """A new guard would not know that it has to take it away."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 110.0)
    kernel.is_full = True

    response = enforcer.handle(VIP)

    assert response == {
        "ok": False,
        "reason": "cannot remember it: No space left on device",
    }
    assert kernel.valid == {}


def test_a_full_disk_does_not_keep_us_from_letting_go() -> None:
    """The daemon hears of both: the trouble and the release."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel)
    lease(enforcer, 101.0)
    enforcer.handle(VIP)
    kernel.is_full = True
    kernel.now = 101.0

    enforcer.tick()

    assert kernel.valid == {}
    assert [each["event"] for each in enforcer.events] == ["released", "trouble"]
