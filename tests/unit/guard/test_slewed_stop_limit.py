"""The time limit of a stop is real time, however slow the guard's clock is."""

import pytest

from clusterd.guard.release import SessionRelease, Unreleased
from clusterd.host.clock import Clocks
from clusterd.model.guard_rule import StopStep
from clusterd.safety.timing import BOUNDS
from tests.fakes.slewed_kernel import SlewedKernel


class HangingStop:
    """A host on which the teardown never ends."""

    def __init__(self) -> None:
        self.killed: list[str] = []
        self._is_started = False

    def kill(self, instances):
        self.killed += instances
        return ()

    def unstopped(self, resources):
        return dict.fromkeys(resources, 1)

    def start_teardown(self, steps, start):
        self._is_started = True

    def is_tearing_down(self):
        return self._is_started


@pytest.mark.parametrize("rate", [0.9, 1.0])
def test_resource_is_killed_at_its_limit_in_real_time(rate):
    kernel, host = SlewedKernel(rate), HangingStop()
    clocks = Clocks(kernel.read)
    now, stops = clocks.boot(), {"db": StopStep(stop_timeout=60.0, within=60.0)}
    release = SessionRelease(host, now, has_watchdog=False, clock_lag=clocks.lag)
    release.add(Unreleased(ended=now, exclusive={"db": "stop"}, stops=stops), (), now)
    release.advance(now)

    kernel.run(BOUNDS.stop_startup + 59.99)
    release.advance(clocks.boot())
    assert host.killed == []

    kernel.run(0.02)
    release.advance(clocks.boot())
    assert host.killed == ["db"]
