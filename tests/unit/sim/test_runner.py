"""The simulated runner behaves like the real one."""

import pytest

from clusterd.executor.inputs import AgentExited, Noticed, RunnerAttached
from clusterd.model.names import InstanceName, ResourceName
from clusterd.model.resource import Release
from clusterd.sim.agents import Behavior
from tests.unit.sim.machine import N1, Machine

DB = ResourceName("db")


@pytest.mark.parametrize(
    ("name", "evidence"),
    [
        ("vip", Release.KERNEL),
        ("db", Release.PROCESS),
        ("route", Release.STOP),
        ("mount", Release.FENCE),
    ],
)
def test_start_reports_the_evidence_of_its_kind(name, evidence):
    machine = Machine()
    machine.lease(5.0, {name: "unknown"})

    machine.start(name)

    assert [each.evidence for each in machine.exits()] == [evidence]


def test_stop_record_exists_from_start_to_successful_stop():
    machine = Machine()
    machine.start(DB)
    assert machine.host.records.read(DB) is not None

    machine.order("stop", "2", leased=True)
    machine.loop.run(2.0)

    assert machine.host.records.read(DB) is None


def test_monitor_reflects_start_and_stop() -> None:
    machine = Machine()
    for number, action in enumerate(("monitor", "start", "monitor", "stop", "monitor")):
        machine.order(action, str(number))
        machine.loop.run(machine.loop.now + 1.0)

    assert machine.results() == [("0", 7), ("1", 0), ("2", 0), ("3", 0), ("4", 7)]


def test_monitor_reports_the_promoted_role() -> None:
    machine = Machine()
    actions = (
        *("promote", "start", "promote", "monitor", "demote", "monitor"),
        *("promote", "stop", "start", "monitor"),
    )
    for number, action in enumerate(actions):
        machine.order(action, str(number))
        machine.loop.run(machine.loop.now + 1.0)

    codes = [status for _, status in machine.results()]
    assert codes == [1, 0, 0, 8, 0, 0, 0, 0, 0, 0]


def test_run_executes_once_and_repeats_its_result() -> None:
    machine = Machine()
    machine.order("start", "1")
    machine.loop.run(1.0)
    machine.order("start", "1")
    repeated = machine.results()
    machine.runner.collected("1")

    assert repeated == [("1", 0), ("1", 0)]
    assert machine.runner.attach() == [RunnerAttached(boot="boot")]


def test_hanging_agent_is_killed_at_its_timeout() -> None:
    machine = Machine()
    machine.agents.set_behavior(N1, DB, Behavior.HANGING)
    machine.order("start", "1")

    machine.loop.run(5.0)

    (exited,) = machine.told
    assert isinstance(exited, AgentExited)
    assert exited.timed_out
    assert machine.truth.is_active(DB, N1)


def test_killed_start_has_no_effect() -> None:
    machine = Machine()
    machine.order("start", "1")
    machine.runner.kill_agents(DB)

    machine.loop.run(1.0)

    assert machine.results() == [("1", None)]
    assert not machine.truth.is_active(DB, N1)


def test_start_after_its_deadline_is_not_run() -> None:
    machine = Machine()
    machine.loop.run(10.0)
    machine.order("start", "1", not_after=9.0)

    machine.loop.run(11.0)

    assert machine.results() == [("1", None)]
    assert not machine.truth.is_active(DB, N1)


def test_only_a_watched_resources_death_is_reported() -> None:
    machine = Machine()
    machine.order("start", "1")
    machine.loop.run(1.0)
    machine.runner.vanish(DB)
    machine.loop.run(2.0)
    noticed = [each for each in machine.told if isinstance(each, Noticed)]
    machine.runner.unwatch(InstanceName(DB))
    machine.truth.appear(DB, N1)
    machine.runner.vanish(DB)
    machine.loop.run(3.0)

    assert [each.instance for each in noticed] == [InstanceName(DB)]
    assert len([each for each in machine.told if isinstance(each, Noticed)]) == 1
