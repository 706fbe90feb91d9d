"""The watchdog is fed as long as the guard can do its work."""

from dataclasses import dataclass, field

from clusterd.guard.watchdog import FEEDS_PER_TIMEOUT, WatchdogFeeder


@dataclass
class Dog:
    """A watchdog that remembers."""

    timeout: int = 4
    fed: list[float] = field(default_factory=list)
    now: float = 100.0
    is_awake: bool = True

    def feed(self) -> None:
        """Remember."""
        self.fed.append(self.now)

    def disarm(self) -> None:
        """Sleep."""
        self.is_awake = False

    def clock(self) -> float:
        """Return the time, as it was set."""
        return self.now


def armed(device, clock):
    feeder = WatchdogFeeder(lambda: device, clock)
    feeder.tick(is_overdue=False)
    return feeder


def test_it_is_fed_several_times_in_one_timeout() -> None:
    """One late meal must not reset a healthy machine."""
    device = Dog()
    feeder = armed(device, device.clock)

    for _ in range(9):
        feeder.tick(is_overdue=False)
        device.now += device.timeout / FEEDS_PER_TIMEOUT / 2

    assert device.fed == [100.0, 101.0, 102.0, 103.0, 104.0]


def test_watchdog_starves_while_overdue_and_is_fed_at_once_afterwards():
    device = Dog()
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


def test_a_guard_that_ends_leaves_it_awake_over_what_is_held() -> None:
    """The next guard feeds it. Where nothing is held it may sleep."""
    holding, idle = Dog(), Dog()

    armed(holding, holding.clock).end(is_holding=True)
    armed(idle, idle.clock).end(is_holding=False)

    assert holding.is_awake
    assert not idle.is_awake


def test_without_a_watchdog_there_is_nothing_to_do() -> None:
    """Most machines of a lab have none."""
    feeder = armed(None, lambda: 100.0)

    feeder.tick(is_overdue=False)
    feeder.end(is_holding=False)

    assert feeder.timeout == 0
    assert feeder.deadline() is None
