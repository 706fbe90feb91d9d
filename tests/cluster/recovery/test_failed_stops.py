"""A cleanup repeats the failed stop that a node remembers, or overrides it."""

from dataclasses import replace

import pytest

from clusterd.api.change import Author
from clusterd.api.errors import RequestRefusedError
from clusterd.api.handlers.resources import cleanup
from clusterd.executor.inputs import AgentExited
from clusterd.model.agent import SCRIPT
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import (
    FAILED_STOP_FORMAT,
    RUNNING_STOP_OVERRIDE_FORMAT,
)
from clusterd.model.membership import MemberState
from clusterd.model.resource import Primitive
from clusterd.model.status import Hold, HoldKind
from clusterd.node.expectations import Trace, expectations
from clusterd.state.command import CleanUp, ClearHold, SetHold
from clusterd.views.stops import override_hint
from tests.cluster.configured import calls, running
from tests.cluster.harness import N1, N2, N3, three
from tests.cluster.pairs import problems
from tests.cluster.recovery.stops import APP, failed_stop

CLASS_STOP = APP.format(more="meta: {release: stop, migration-threshold: 1}")


def blocked(log_format=FAILED_STOP_FORMAT):
    world = running(CLASS_STOP, log_format)
    failed_stop(world, N1, "app", status=1)
    world.run(1)
    world.computers[N1].active.clear()
    return world


def override(world, node=N1):
    by, state = Author(name="root", wall=0.0), world.state(N1)
    return cleanup(state, by, resource="app", node=node, override=("failed-stop",))


def has_moved(world):
    return any(world.computers[each].active for each in (N2, N3))


def test_cleanup_repeats_the_stop_and_does_not_count_the_failed_probe():
    world = blocked()
    faults = world.computers[N1].faults
    faults["app", "monitor"] = AgentExited(run="", status=1)

    for _ in range(2):
        world.request(N1, CleanUp())
        world.run(2)
        assert not has_moved(world)
        assert "--override failed-stop" in override_hint(world.state(N1), "app", N1)
    del faults["app", "stop"]
    world.request(N1, CleanUp())

    world.until(lambda: has_moved(world))
    assert world.state(N1).status.fail_counts == ()
    assert not any(run.waives_failed_stop for _, run in calls(world, "monitor"))


def test_override_applies_to_one_probe_on_one_node():
    world = blocked()

    world.request(N1, *override(world).commands)
    world.until(lambda: has_moved(world))
    world.request(N1, CleanUp())
    world.run(2)

    assert [e for e, run in calls(world, "monitor") if run.waives_failed_stop] == [N1]


def repeating(log_format):
    """Return a cluster in which the failed stop is running again."""
    world = running(CLASS_STOP.replace(", migration-threshold: 1", ""), log_format)
    failed_stop(world, N1, "app", status=1)
    world.computers[N1].active.clear()
    world.computers[N1].hanging.add("stop")
    world.until(lambda: world.state(N1).status.of(N1, "app").pending)
    return world


def test_override_during_a_repeated_stop_takes_effect_when_that_fails():
    world = repeating(RUNNING_STOP_OVERRIDE_FORMAT)
    stops = len(calls(world, "stop"))

    reply = world.request(N1, *override(world).commands)
    world.run(1)
    has_moved_early = has_moved(world)
    world.computers[N1].hanging.clear()
    world.attach_runner(N1)
    world.until(lambda: has_moved(world))

    state = world.state(N1)
    assert not has_moved_early
    assert len(calls(world, "stop")) <= stops + 1
    assert [e for e, run in calls(world, "monitor") if run.waives_failed_stop] == [N1]
    assert state.status.fail_counts == ()
    assert [
        e for e in state.history if e.kind == "failed" and e.index > reply.index
    ] == []


def test_override_during_a_repeated_stop_is_refused_before_the_finalization():
    with pytest.raises(RequestRefusedError, match="is being repeated"):
        override(repeating(RUNNING_STOP_OVERRIDE_FORMAT - 1))


def test_override_is_not_suggested_for_a_node_that_cannot_probe():
    state = blocked().state(N1)
    lost = (replace(each, state=MemberState.LOST) for each in state.members)

    assert override_hint(replace(state, members=tuple(lost)), "app", N1) == ""


@pytest.mark.parametrize(
    ("log_format", "node", "text"),
    [
        (FAILED_STOP_FORMAT - 1, N1, "finalized"),
        (FAILED_STOP_FORMAT, None, "needs a resource and --node"),
        (FAILED_STOP_FORMAT, N2, "no failed stop on n2"),
    ],
)
def test_override_is_refused(log_format, node, text):
    with pytest.raises(RequestRefusedError, match=text):
        override(blocked(log_format), node)


def test_hint_before_the_finalization_offers_more_than_a_reboot():
    hint = override_hint(blocked(FAILED_STOP_FORMAT - 1).state(N1), "app", N1)

    assert "finalize the upgrade, and run: clusterctl cleanup app --node n1" in hint


def test_address_that_outlasts_a_stop_is_searched_for_on_the_host():
    world, left = running(CLASS_STOP), "address 192.0.2.7 on eth0"
    stopped = AgentExited(run="", status=0, leftovers=(left,))
    world.computers[N1].faults["app", "stop"] = stopped
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.until(lambda: has_moved(world))
    world.computers[N1].active.clear()

    (found,) = expectations(world.state(N1), world.state(N1).member(N1))

    assert found.left == (Trace("address", "192.0.2.7", ("eth0",)),)


def test_ignored_failure_of_a_scripts_stop_is_a_problem_until_a_cleanup():
    world = three()
    world.configure(N1, Configuration(resources=(Primitive(name="app", agent=SCRIPT),)))
    world.settle()
    (node,) = (name for name, each in world.computers.items() if each.active)
    stderr = "ocf-exit-reason:ignored: stop_command: timed out\n"
    world.computers[node].faults["app", "stop"] = AgentExited(
        run="", status=0, stderr=stderr
    )
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=node)))
    world.run(2)
    world.computers[node].active.clear()

    found = problems(world, N1)["stop-failure-ignored"]
    world.request(N1, CleanUp())
    world.run(1)

    assert found["cause"] == "ignored: stop_command: timed out"
    assert "stop-failure-ignored" not in problems(world, N1)


def world_whose_stops_need_a_kill():
    world = running(APP.format(more=""))
    computer = world.computers[N1]
    run = computer.run

    def time_out_unless_forced(effect, wall):
        if effect.action == "stop" and not effect.forced:
            return AgentExited(run=effect.run, status=1, timed_out=True, wall=wall)
        return run(effect, wall)

    computer.run = time_out_unless_forced
    return world


def test_stop_that_needs_a_kill_is_still_a_problem_after_a_start_there():
    world = world_whose_stops_need_a_kill()
    standby = Hold(kind=HoldKind.STANDBY, node=N1)
    world.request(N1, SetHold(hold=standby))
    world.until(lambda: has_moved(world))
    world.request(N1, ClearHold(kind=HoldKind.STANDBY, node=N1))
    world.request(N1, SetHold(hold=replace(standby, node=N2)))
    world.request(N1, SetHold(hold=replace(standby, node=N3)))
    world.run(10)
    last = [each for each in world.state(N1).history if each.kind == "started"][-1]

    world.request(N1, CleanUp(node=N2))
    after_other_cleanup = problems(world, N1)
    world.request(N1, CleanUp(resource="app", node=N1))

    assert last.node == N1
    assert after_other_cleanup["stop-forced"]["hosts"] == [N1]
    assert "stop-forced" not in problems(world, N1)


def test_stop_that_needs_a_kill_is_recorded_and_is_a_problem_until_a_cleanup():
    world = world_whose_stops_need_a_kill()
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.until(lambda: has_moved(world))
    world.run(1)

    found = problems(world, N1)["stop-forced"]
    (stopped,) = (each for each in world.state(N1).history if each.kind == "stopped")
    world.request(N1, CleanUp())
    world.run(1)

    assert "did not complete" in stopped.cause
    assert found["cause"] == stopped.cause
    assert "stop-forced" not in problems(world, N1)
