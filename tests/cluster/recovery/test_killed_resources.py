"""What the cluster killed is recovered, but is not counted as a failure."""

from dataclasses import replace

import pytest

from clusterd.executor.inputs import AgentExited, RunnerAttached
from clusterd.model.membership import MemberState, Proof
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import CleanUp, ClearHold, Release, Restart, SetHold
from clusterd.state.formats import FORMAT_3
from tests.cluster import pairs
from tests.cluster.configured import apply, running
from tests.cluster.databases.cluster import boot, database, power_off, primaries
from tests.cluster.harness import N1, N2, N3, WALL, one_vip
from tests.cluster.remote.site import R1, Site, placed

pytestmark = pytest.mark.variation_except_first

DB = """\
resources: {db: {agent: test:Echo, meta: {release: process, migration-threshold: 1}}}
clones: {dbs: {resource: db, promotable: true, notify: true}}
"""
APP = """\
nodes: {n1: {}, n2: {}, n3: {}}
resources: {app: {agent: test:Echo, meta: {release: process}}}
constraints:
  location:
    - {resource: app, node: n1, score: -INFINITY}
    - {resource: app, node: n3, score: -INFINITY}
"""
PLAIN_CLONE = """\
resources: {app: {agent: test:Echo}}
clones: {apps: {resource: app}}
"""


def crash(computer, status=None, **exited):
    """End the instances; their monitors fail until the agent has started them again."""
    status = status or (9 if computer.promoted else 1)
    computer.active.clear()
    computer.promoted.clear()
    computer.executed.clear()
    healthy = type(computer)._call_agent

    def call_agent(effect, wall):
        if effect.action == "start":
            del computer._call_agent
        elif effect.action == "monitor":
            return AgentExited(run=effect.run, status=status, wall=wall, **exited)
        elif effect.action == "demote":
            return AgentExited(run=effect.run, status=0, wall=wall)
        return healthy(computer, effect, wall)

    computer._call_agent = call_agent


def lose_quorum(world, *nodes, **found):
    """Cut all links until the guards have killed what runs on `nodes`."""
    world.split = True
    world.run(5.0)
    for node in nodes:
        crash(world.computers[node], **found)
    world.split = False
    world.run(15.0)


def counts(world):
    return {each.node: each.count for each in world.state(N3).status.fail_counts}


def changes(world, node):
    actions = (each.action for each in world.computers[node].executed)
    return [each for each in actions if each not in ("monitor", "notify")]


@pytest.mark.variation
@pytest.mark.long_except("block")
@pytest.mark.parametrize("on_fail", ["restart", "block", "stop", "standby"])
def test_database_is_recovered_in_place_after_every_loss_of_quorum(on_fail):
    defaults = f"operation-defaults: {{meta: {{on-fail: {on_fail}}}}}\n"
    world = database(DB + defaults, n1=1001, n2=1000, n3=990)

    for _ in range(4):
        lose_quorum(world, N1, N2, N3)

        assert changes(world, N1) == ["demote", "stop", "start", "promote"]
        assert changes(world, N2) == changes(world, N3) == ["stop", "start"]
        assert (primaries(world), counts(world)) == ([N1], {})
    status = world.state(N3).status
    assert not status.killed
    assert not any(each.last_failure for each in status.history.values())
    failed = [each for each in world.state(N3).history if each.kind == "failed"]
    assert len(failed) == 12
    assert all("not counted" in each.cause for each in failed)


def test_probe_that_times_out_after_a_kill_is_not_counted():
    world = running(APP)

    lose_quorum(world, N2, timed_out=True)

    assert (changes(world, N2), counts(world)) == (["stop", "start"], {})


def test_missing_permission_after_a_kill_is_counted():
    world = running(APP + "cluster: {properties: {failure-retry: false}}\n")

    lose_quorum(world, N2, status=4)

    assert counts(world) == {N2: 1}


@pytest.mark.variation
def test_real_failures_before_and_after_a_kill_are_counted():
    world = running(APP)
    crash(world.computers[N2])
    world.run(11.0)

    lose_quorum(world, N2)
    assert counts(world) == {N2: 1}
    crash(world.computers[N2])
    world.run(11.0)

    assert counts(world) == {N2: 2}


@pytest.mark.parametrize("is_found_crashed", [False, True])
def test_probe_of_a_later_crash_is_counted(is_found_crashed):
    world = running(APP)
    lose_quorum(world, *[N2] * is_found_crashed)

    crash(world.computers[N2])
    world.feed(N2, RunnerAttached(boot="boot-0-n2.restarted"))
    world.until(lambda: changes(world, N2) == ["stop", "start"])

    assert world.state(N3).status.of(N2, "app").last_failure.is_probe
    assert counts(world) == {N2: 1}


@pytest.mark.variation
def test_resource_that_fails_every_check_after_a_kill_is_slowed_down():
    world = running(APP)
    world.computers[N2].failing.add("monitor")

    lose_quorum(world)
    world.run(60.0)

    assert counts(world)[N2] >= 3
    assert changes(world, N2).count("start") < 12


def test_failed_start_after_a_kill_is_counted():
    world = running(APP + "cluster: {properties: {failure-retry: false}}\n")
    world.computers[N2].failing.add("start")

    lose_quorum(world, N2)

    assert counts(world) == {N2: INFINITY}


def test_resource_without_a_lease_is_not_killed_so_its_failure_is_counted():
    world = running(PLAIN_CLONE)

    lose_quorum(world, N2)

    assert counts(world) == {N2: 1}


@pytest.mark.variation
@pytest.mark.parametrize("how", ["confirmed", "lost", "unnoticed"])
def test_resource_without_a_lease_is_not_counted_after_a_reset(how):
    world = running(PLAIN_CLONE)
    power_off(world, N2)
    crash(world.computers[N2])
    if how != "unnoticed":
        world.run(10.0)
    if how == "confirmed":
        session = world.state(N1).member(N2).session
        world.request(N1, Release(node=N2, session=session, proof=Proof.CONFIRMED))

    boot(world, N2)

    assert (changes(world, N2), counts(world)) == (["stop", "start"], {})


@pytest.mark.parametrize(("removed", "count"), [(("process 7",), {}), ((), {N2: 1})])
def test_probe_after_a_forced_stop_is_counted_only_if_nothing_was_killed(
    removed, count
):
    world = running(APP + "cluster: {properties: {failure-retry: false}}\n")
    computer = world.computers[N2]
    computer.faults["app", "stop"] = AgentExited(run="", status=1, removed=removed)
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))
    world.run(1.0)
    world.request(N1, ClearHold(kind=HoldKind.STANDBY, node=N2))
    assert counts(world) == {N2: INFINITY}
    computer.faults.clear()
    crash(computer)

    world.request(N1, CleanUp())
    world.run(1.0)

    assert (changes(world, N2), counts(world)) == (["stop", "start"], count)


@pytest.mark.parametrize("action", ["stop", "start"])
def test_operation_that_the_end_of_the_lease_interrupts_is_not_counted(action):
    world = running(APP + "cluster: {properties: {failure-retry: false}}\n")
    computer = world.computers[N2]

    def hang(node, effect):
        if node == N2 and getattr(effect, "action", "") == action:
            computer.is_holding_back = True

    world.on_effect = hang
    world.request(N1, Restart(resource="app"))
    world.until(lambda: computer.is_holding_back)
    world.on_effect, computer.is_holding_back = lambda *_: None, False
    run = computer.runs_of(action)[-1]
    killed = replace(computer.results[run], status=None, signal=9, wall=WALL)
    computer.active.clear()

    world.release(N2, world.state(N2).member(N2).session)
    world.feed(N2, killed)
    world.run(15.0)

    (failed,) = (each for each in world.state(N3).history if each.kind == "failed")
    assert "interrupted by the end of the node's lease" in failed.cause
    assert (computer.active, counts(world)) == ({"app"}, {})


def test_kill_on_a_remote_member_is_not_counted():
    site = Site(configuration=placed(one_vip().resources[0], R1))
    site.cut.add(R1)
    site.until(lambda: site.state(N1).member(R1).state is MemberState.OFFLINE, 120.0)
    crash(site.computers[R1])

    site.cut.clear()
    site.until(lambda: changes(site, R1) == ["stop", "start"], within=120.0)

    assert counts(site) == {}


def test_kills_of_removed_resources_are_not_kept():
    world = running(APP)
    power_off(world, N2)
    world.run(10.0)
    assert world.state(N3).status.killed == {N2: ("app",)}

    apply(world, "resources: {}")
    boot(world, N2)

    assert world.state(N3).status.killed == {}


def test_format_3_records_no_kills():
    world = running(APP, FORMAT_3)

    lose_quorum(world, N2)

    assert counts(world) == {N2: 1}
    assert not world.state(N3).status.of(N2, "app").last_failure.after_kill


def test_power_cycle_records_no_failure_of_the_earlier_monitors():
    text = "resources: {app: {agent: test:Echo, operations: {monitor: {interval: 1s}}}}"
    world = pairs.pair(text)
    (holder,) = (name for name, each in world.computers.items() if each.active)

    pairs.power_off(world, holder)
    world.run(0.3)
    world.start(holder)
    world.run(6.0)

    assert [e.text for e in world.state(holder).history if e.kind == "failed"] == []
    assert [e.active for e in world.computers.values() if e.active] == [{"app"}]
