"""A lease lasts no longer, and a wait no shorter, when NTP slews the clock."""

import asyncio
from pathlib import Path

import pytest

import clusterd.daemon
from clusterd.daemon.engine.lease_relay import LeaseRelay
from clusterd.executor.effects import RunAgent
from clusterd.host.clock import Clocks
from clusterd.node.effects import HoldLease
from tests.fakes.slewed_kernel import SlewedKernel

RATES = [0.9, 11 / 12, 1.0, 1.1]


@pytest.mark.parametrize("rate", RATES)
def test_steady_time_ignores_the_slew_and_counts_suspend(rate):
    kernel = SlewedKernel(rate)
    clocks = Clocks(kernel.read)
    began = clocks.steady()

    kernel.run(12.0)
    kernel.suspend(30.0)

    assert clocks.steady() - began == pytest.approx(42.0)


def test_steady_time_does_not_go_back_when_a_reading_is_preempted():
    kernel = SlewedKernel()
    clocks = Clocks(kernel.read)
    began = clocks.steady()

    kernel.delay_per_read = 1.0

    assert clocks.steady() - began == pytest.approx(3.0)


class Holder:
    """A relay with a lease of `seconds`, and what it sends to the guard."""

    def __init__(self, seconds: float) -> None:
        self.kernel = SlewedKernel()
        self.clocks = Clocks(self.kernel.read)
        self.sent: list[HoldLease] = []
        self.missed: list[bool] = []
        self.relay = LeaseRelay(
            self.sent.append, lambda: self.missed.append(True), self.clocks
        )
        self.renew(seconds)

    def renew(self, seconds: float, session: int = 1) -> None:
        self.until = self.clocks.steady() + seconds
        self.relay.hold(HoldLease(until=self.until, session=session, exclusive={}))

    @property
    def left(self) -> float:
        return self.sent[-1].until - self.clocks.boot()


@pytest.mark.parametrize("rate", RATES)
def test_guard_deadline_is_in_time_if_the_slew_begins_after_the_renewal(rate):
    async def scenario():
        holder = Holder(12.0)
        holder.kernel.rate = rate
        holder.kernel.run(10.8 / rate - 0.001)
        assert holder.left > 0
        holder.kernel.run(holder.until - holder.clocks.steady())
        assert holder.left <= 1e-9

    asyncio.run(scenario())


def test_running_daemon_extends_the_guard_deadline_towards_the_real_one():
    async def scenario():
        holder = Holder(0.1)
        holder.kernel.run(0.085)
        async with asyncio.timeout(30):
            while len(holder.sent) < 2:  # noqa: ASYNC110  # The relay has no event.
                await asyncio.sleep(0.01)
        assert holder.left == pytest.approx(0.9 * 0.015)

    asyncio.run(scenario())


def test_missed_guard_deadline_is_not_extended_and_allows_no_start():
    async def scenario():
        holder = Holder(10.0)
        holder.kernel.run(9.5)
        holder.renew(10.0)
        start = RunAgent(
            run="1",
            agent="ocf:test:Dummy",
            action="start",
            instance="vip",
            environment={},
            timeout=1.0,
            not_after=holder.until,
        )
        assert holder.missed
        assert holder.relay.for_runner(start).not_after == holder.sent[0].until
        assert holder.left < 0

        holder.renew(10.0, session=2)
        assert holder.left == pytest.approx(9.0)

    asyncio.run(scenario())


def test_daemon_uses_boot_time_only_for_the_runner():
    """The two clocks are close on most machines, so other tests would miss a mix-up."""
    files = Path(clusterd.daemon.__file__).parent.rglob("*.py")

    assert [e.name for e in files if "boot_time" in e.read_text()] == ["agent_calls.py"]
