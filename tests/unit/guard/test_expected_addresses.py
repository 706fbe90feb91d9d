"""An address that a foreign agent adds lives by the lease before it is there."""

import pytest

from clusterd.guard.enforcer import LeaseEnforcer
from clusterd.host.guard_protocol import End, Expect, Lease, Release, Request
from clusterd.netlink.addresses import Removal
from tests.unit.guard.fake_kernel import VIP, FakeKernel, after, lease, make_enforcer

IP = VIP.address.ip
COMING = Expect(resource="vip", ip=IP, session=1)


def expecting(*, with_nft: bool = True) -> tuple[FakeKernel, LeaseEnforcer]:
    """Return a machine with one second of lease, on which an agent may begin."""
    kernel = FakeKernel()
    enforcer = make_enforcer(kernel, with_nft=with_nft)
    lease(enforcer, 101.0, vip="kernel")
    assert enforcer.handle(COMING) == {"ok": True}
    return kernel, enforcer


@pytest.mark.parametrize("is_flushed", [False, True])
def test_the_filter_has_it_and_no_interface(*, is_flushed: bool) -> None:
    """To add it is the agent's work, however long that takes."""
    kernel, enforcer = expecting()
    assert kernel.leased == {IP: 1.0}
    kernel.is_flushed = is_flushed

    lease(enforcer, 102.0, vip="kernel")

    assert (kernel.leased, kernel.valid) == ({IP: 2.0}, {})


@pytest.mark.parametrize("with_nft", [True, False])
def test_address_and_agent_end_with_the_lease(*, with_nft: bool) -> None:
    """Also with one that is given up early. It stays guarded: silent."""
    kernel, enforcer = expecting(with_nft=with_nft)
    kernel.put(VIP.address, valid=999)
    kernel.log.clear()

    lease(enforcer, 0.0, vip="kernel")

    assert kernel.log[:2] == [f"delete {IP}", "kill vip"]
    assert kernel.leased == ({IP: 0.0} if with_nft else {})


def test_nothing_is_released_while_the_agent_lives() -> None:
    """It could still add the address."""
    kernel, enforcer = expecting()
    kernel.unkillable = {"vip"}

    lease(enforcer, 0.0)
    after(1.0, kernel, enforcer)

    assert enforcer.events == [{"event": "stuck", "resources": ["vip"]}]


@pytest.mark.parametrize(("until", "session"), [(0.0, 1), (102.0, 2)])
def test_no_agent_begins_for_a_session_that_is_over(until: float, session: int) -> None:
    """Whether or not there is a new one."""
    kernel, enforcer = expecting()
    lease(enforcer, until, session)

    response = enforcer.handle(COMING)

    assert response is not None
    assert response["ok"] is False
    assert not kernel.leased.get(IP)


@pytest.mark.parametrize(("until", "passes"), [(102.0, True), (0.0, False)])
def test_a_new_guard_expects_it_too(until: float, *, passes: bool) -> None:
    """It builds the filter anew, and must not leave it out."""
    kernel, enforcer = expecting()
    lease(enforcer, until, vip="kernel")

    make_enforcer(kernel).resume(kernel.state)

    assert (kernel.leased[IP] > 0) is passes


def test_removal_by_an_announced_stop_is_not_reported_or_undone():
    kernel, enforcer = expecting()
    enforcer.handle(VIP)
    enforcer.handle(COMING)
    assert VIP.address in kernel.valid, "the agent's stop must see its address"
    del kernel.valid[VIP.address]

    lost = enforcer._addresses.notice([Removal(ip=IP, port=99)])
    lease(enforcer, 105.0, vip="kernel")

    assert (lost, kernel.valid) == ((), {})


def test_once_held_it_is_an_address_as_any_other() -> None:
    """Nobody is killed for it, and nothing stays in the filter."""
    kernel, enforcer = expecting()

    enforcer.handle(VIP)
    assert kernel.state.expected == {}
    lease(enforcer, 0.0, vip="kernel")

    assert "kill vip" not in kernel.log
    assert kernel.leased == {}


@pytest.mark.parametrize(
    "last", [Release(resource="vip", ip=IP), Lease(until=102.0, session=2), End()]
)
def test_nothing_of_it_is_left_behind(last: Request) -> None:
    """Not by a runner that died before it could tell the end of the start, either."""
    kernel, enforcer = expecting()
    kernel.put(VIP.address, valid=999)

    enforcer.handle(last)

    assert (kernel.leased, kernel.valid, kernel.state.expected) == ({}, {}, {})
