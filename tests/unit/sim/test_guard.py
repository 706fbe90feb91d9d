"""The real guard logic on a simulated machine: timers, teardown, restarts."""

import pytest

from clusterd.model.guard_rule import StopStep
from clusterd.model.resource import Release
from clusterd.safety.timing import BOUNDS
from clusterd.sim.agents import Behavior
from tests.unit.sim.machine import N1, Machine

RULES = {"vip": "kernel", "db": "process", "route": "stop"}
STOPS = {
    "db": StopStep(stop_timeout=2.0, within=2.0),
    "route": StopStep(level=1, stop_timeout=2.0, within=4.0),
}


def running(seed=1, watchdog=0):
    """Return a machine that runs RULES under a lease that ends at 1.0."""
    machine = Machine(seed, watchdog)
    machine.lease(1.0, RULES, STOPS)
    machine.start(*RULES)
    return machine


@pytest.mark.parametrize("temper", [Behavior.NORMAL, Behavior.SLOW])
def test_each_class_ends_within_its_bound_and_before_the_report(temper):
    for seed in range(30):
        machine = running(seed)
        for name in STOPS:
            machine.agents.set_behavior(N1, name, temper)

        machine.loop.run(20.0)

        for name, rule in RULES.items():
            bound = BOUNDS.of(Release(rule), has_filter=True, stop=4.0)
            assert 1.0 <= machine.ended[name] <= 1.0 + bound
        (released,) = machine.released_at()
        assert released >= max(machine.ended.values())


def test_teardown_stops_dependents_first():
    for seed in range(30):
        machine = Machine(seed)
        machine.lease(1.0, {"db": "stop", "route": "stop"}, STOPS)
        machine.start("route", "db")

        machine.loop.run(20.0)

        assert list(machine.ended) == ["db", "route"]


def test_renewal_in_time_keeps_everything():
    machine = running()
    machine.lease(3.0, RULES, STOPS)

    machine.loop.run(2.9)

    assert machine.ended == {}


def test_frozen_guard_loses_addresses_at_once_and_the_rest_when_it_thaws():
    machine = running()
    machine.guard.process.freeze()

    machine.loop.run(5.0)
    assert list(machine.ended) == ["vip"]
    assert machine.ended["vip"] <= 1.0 + BOUNDS.kernel_filter

    machine.guard.process.thaw()
    machine.loop.run(10.0)
    assert machine.truth.on(N1) == []


def test_thawed_guard_reads_the_newest_lease_before_its_clock():
    machine = running()
    machine.guard.process.freeze()
    machine.lease(1.5, RULES, STOPS)
    machine.loop.run(2.0)
    machine.lease(9.0, RULES, STOPS)

    machine.guard.process.thaw()
    machine.loop.run(8.0)

    assert machine.truth.on(N1) == ["db", "route"]


def test_restarted_guard_continues_from_the_state_file():
    machine = running()
    machine.guard.kill()
    machine.start_guard()
    assert machine.guard.holds("vip")

    machine.loop.run(10.0)

    assert machine.truth.on(N1) == []


def test_guard_killed_before_a_write_does_not_add_the_address():
    machine = Machine()
    machine.lease(1.0, RULES)
    machine.guard.state_file.kills_writer = True

    assert not machine.guard.hold("vip", 1)
    assert not machine.guard.is_alive
    assert machine.truth.on(N1) == []


@pytest.mark.parametrize("temper", [Behavior.STOP_FAILING, Behavior.STOP_HANGING])
def test_bad_stop_resets_the_machine_in_time_despite_guard_restarts(temper):
    machine = running(watchdog=2)
    machine.agents.set_behavior(N1, "route", temper)

    while not machine.resets and machine.loop.now < 30.0:
        machine.guard.kill()
        machine.start_guard()
        machine.loop.run(machine.loop.now + 1.0)

    (reset,) = machine.resets
    bound = BOUNDS.of(Release.STOP, has_filter=True, watchdog=2.0, stop=4.0)
    assert reset <= 1.0 + bound
    assert machine.released_at() == []


def test_failed_stop_without_a_watchdog_leaves_the_resource():
    machine = running()
    machine.agents.set_behavior(N1, "route", Behavior.STOP_FAILING)

    machine.loop.run(20.0)

    assert machine.failed_stops == ["route"]
    assert machine.truth.on(N1) == ["route"]


@pytest.mark.parametrize(("frozen", "resets"), [(2.9, 0), (4.1, 1)])
def test_watchdog_resets_only_after_a_long_freeze(frozen, resets):
    machine = Machine(watchdog=4)
    machine.loop.run(10.0)
    machine.guard.process.freeze()
    machine.loop.run(10.0 + frozen)
    machine.guard.process.thaw()

    machine.loop.run(60.0)

    assert len(machine.resets) == resets


def test_suspended_resources_outlast_the_lease():
    machine = running()
    machine.lease(1.0, dict.fromkeys(RULES, "suspended"), STOPS)

    machine.loop.run(20.0)

    assert machine.truth.on(N1) == sorted(RULES)
