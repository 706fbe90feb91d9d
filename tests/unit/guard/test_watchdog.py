"""When the guard feeds, starves and disarms the watchdog."""

from dataclasses import dataclass, field

from clusterd.guard.watchdog import FEEDS_PER_TIMEOUT, WatchdogFeeder


@dataclass
class FakeWatchdog:
    """A watchdog that records when it is fed."""

    timeout: int = 4
    fed: list[float] = field(default_factory=list)
    now: float = 100.0
    is_armed: bool = True
    is_open: bool = True

    def feed(self) -> None:
        """Record the time."""
        self.fed.append(self.now)

    def disarm(self) -> None:
        """Record that it was disarmed."""
        self.is_armed = False

    def close(self) -> None:
        """Record that it was closed."""
        self.is_open = False

    def clock(self) -> float:
        """Return the simulated time."""
        return self.now


def armed(device, clock):
    feeder = WatchdogFeeder(lambda: device, clock)
    feeder.tick(is_overdue=False)
    return feeder


def test_watchdog_is_fed_several_times_per_timeout() -> None:
    device = FakeWatchdog()
    feeder = armed(device, device.clock)

    for _ in range(9):
        feeder.tick(is_overdue=False)
        device.now += device.timeout / FEEDS_PER_TIMEOUT / 2

    assert device.fed == [100.0, 101.0, 102.0, 103.0, 104.0]


def test_watchdog_starves_while_overdue_and_is_fed_at_once_afterwards():
    device = FakeWatchdog()
    feeder = armed(device, device.clock)
    device.now = 101.5

    feeder.tick(is_overdue=True)
    starved = list(device.fed)
    feeder.tick(is_overdue=False)

    assert starved == [100.0]
    assert device.fed == [100.0, 101.5]


def test_overdue_guard_does_not_open_the_watchdog():
    """Opening the device feeds it, which would undo the previous guard's starving."""
    opened = []
    feeder = WatchdogFeeder(lambda: opened.append(True), lambda: 100.0, timeout=6.0)

    feeder.tick(is_overdue=True)

    assert opened == []
    assert feeder.timeout == 6.0


def test_watchdog_is_disarmed_at_exit_only_if_nothing_is_held() -> None:
    holding, idle = FakeWatchdog(), FakeWatchdog()

    armed(holding, holding.clock).stop(is_holding=True)
    armed(idle, idle.clock).stop(is_holding=False)

    assert holding.is_armed
    assert not idle.is_armed


def test_feeder_without_a_device_does_nothing() -> None:
    feeder = armed(None, lambda: 100.0)

    feeder.tick(is_overdue=False)
    feeder.stop(is_holding=False)

    assert feeder.timeout == 0
    assert feeder.deadline() is None


def test_watchdog_stays_armed_in_a_handover_and_is_reopened_if_that_fails() -> None:
    first, second = FakeWatchdog(), FakeWatchdog()
    feeder = WatchdogFeeder([second, first].pop, first.clock)
    feeder.tick(is_overdue=False)

    feeder.close()
    first.now += 1.0
    feeder.tick(is_overdue=False)

    assert (first.is_open, first.is_armed, len(second.fed)) == (False, True, 1)
