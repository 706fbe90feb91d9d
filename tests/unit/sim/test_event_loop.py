"""The event loop, random streams, clocks and trace."""

import pytest

from clusterd.sim.clocks import WALL_EPOCH, Clock
from clusterd.sim.event_loop import EventLoop, LivelockError
from clusterd.sim.rng import SeededRandom
from clusterd.sim.trace import MAX_LINES, Trace


def test_callbacks_run_by_time_then_scheduling_order() -> None:
    loop, seen = EventLoop(), []
    for delay, name in ((2.0, "c"), (1.0, "a"), (1.0, "b")):
        loop.after(delay, lambda name=name: seen.append((loop.now, name)))  # type: ignore[misc]

    loop.run(5.0)

    assert seen == [(1.0, "a"), (1.0, "b"), (2.0, "c")]
    assert loop.now == 5.0


def test_future_callback_waits() -> None:
    loop, seen = EventLoop(), []
    loop.after(2.0, lambda: seen.append(1))

    loop.run(1.0)

    assert seen == []


def test_past_callback_runs_now() -> None:
    loop, seen = EventLoop(), []
    loop.run(3.0)

    loop.at(1.0, lambda: seen.append(loop.now))
    loop.run(3.0)

    assert seen == [3.0]


def test_endless_events_raise_livelock_error() -> None:
    loop = EventLoop()

    def answer() -> None:
        loop.after(1e-6, answer)

    answer()
    with pytest.raises(LivelockError, match="50000 events within"):
        loop.run(1.0)


def test_random_streams_are_independent_and_repeatable() -> None:
    first = [SeededRandom(1, "a")(1000) for _ in range(3)]
    second = [SeededRandom(1, "a")(1000) for _ in range(3)]
    streams = {SeededRandom(seed, name)(10**9) for seed in (1, 2) for name in "ab"}

    assert first == second
    assert len(streams) == 4


def test_zero_weight_is_never_chosen() -> None:
    rng = SeededRandom(1, "w")

    assert {rng.weighted([(1, "a"), (0, "b"), (3, "c")]) for _ in range(100)} == {
        "a",
        "c",
    }


def test_clock_applies_rate_and_offset() -> None:
    clock = Clock(100.0, 1.01, -2.0)

    assert clock.boot_time(200.0) == pytest.approx(101.0)
    assert clock.real(101.0) == pytest.approx(200.0)
    assert clock.wall(10.0) == WALL_EPOCH + 8.0


def test_long_trace_keeps_its_end_and_hashes_everything() -> None:
    long, other = Trace(), Trace()
    other.add(0.0, "n1", "another beginning")
    for number in range(MAX_LINES + 5):
        long.add(float(number), "n1", f"line {number}")
        other.add(float(number), "n1", f"line {number}")

    assert "(5 earlier lines left out)" in long.lines()[1]
    assert long.lines()[-1].endswith(f"line {MAX_LINES + 4}")
    assert long.fingerprint != other.fingerprint
