"""What a node sees after a stop or a monitor reaches the log."""

import pytest

from clusterd.executor.inputs import AgentExited, Noticed
from clusterd.model.resource import Release
from clusterd.model.result import ExitCode
from clusterd.state.formats import FORMAT_3
from tests.cluster.configured import apply, running
from tests.cluster.harness import N1, N2, N3, one_vip, three
from tests.cluster.recovery.stops import APP, failed_stop
from tests.cluster.remote.site import R1, Site, placed

pytestmark = pytest.mark.variation_except_first

WORKER = ("process 7 (worker)",)


@pytest.mark.parametrize("leftovers", [WORKER, (), None])
def test_leftovers_of_a_stop_that_timed_out_reach_the_log(leftovers):
    world = running(APP.format(more=""))

    result = failed_stop(world, N1, "app", timed_out=True, leftovers=leftovers)

    assert result.leftovers == leftovers


def test_leftovers_on_a_remote_member_reach_the_log():
    site = Site(configuration=placed(one_vip().resources[0], R1))

    result = failed_stop(site, R1, "vip", status=1, leftovers=("a\x1b[2J",) * 99)

    assert result.leftovers == ("a [2J",) * 8


def test_format_3_has_no_leftovers():
    world = running(APP.format(more=""), FORMAT_3)

    assert failed_stop(world, N1, "app", status=1, leftovers=()).leftovers is None


@pytest.mark.parametrize("status", [190, 191])
def test_stop_that_reports_a_degraded_resource_has_failed(status):
    world = running(APP.format(more="meta: {release: process}"))

    result = failed_stop(world, N1, "app", status=status)

    assert result.code is ExitCode.GENERIC_ERROR
    assert "the agent reports that the resource is still running" in result.reason
    assert not any(world.computers[each].active for each in (N2, N3))
    del world.computers[N1].faults["app", "stop"]
    world.until(lambda: any(world.computers[each].active for each in (N2, N3)))


@pytest.mark.parametrize(
    "monitor", ["{interval: 1s}", "{interval: 1s, enabled: false}"]
)
def test_monitor_without_a_known_process_changes_the_guards_rule(monitor):
    world = three()
    computer = world.computers[N1]
    computer.evidence = Release.PROCESS
    apply(world, APP.format(more=f"operations: {{monitor: {monitor}}}"))
    assert computer.leases[-1].exclusive["app"] == "process"

    computer.faults["app", "monitor"] = AgentExited(
        run="", status=0, evidence=Release.STOP
    )
    world.feed(N1, Noticed(instance="app", what="its last process exited"))
    world.until(lambda: computer.leases[-1].exclusive["app"] == "stop")

    assert computer.executed[-1].recheck
    assert world.state(N2).status.of(N1, "app").failure is None


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        ("", ("", False)),
        ("meta: {release: process}", ("process", False)),
        ("operations: {stop: {on-fail: ignore}}", ("", True)),
    ],
)
def test_runner_is_told_the_settings_that_allow_leftovers(more, expected):
    world = running(APP.format(more=more))

    run = world.computers[N1].executed[-1]

    assert (run.release, run.ignores_failed_stop) == expected


@pytest.mark.parametrize(
    ("on_doubt", "is_checked"), [("freeze", True), ("keep", False)]
)
def test_resource_without_a_lease_is_checked_if_it_is_exclusive(on_doubt, is_checked):
    world = running(APP.format(more=f"meta: {{on-doubt: {on_doubt}}}"))

    (start,) = (e for e in world.computers[N1].executed if e.action == "start")

    assert not start.leased
    assert (start.inspect, start.release is not None) == (is_checked, is_checked)
