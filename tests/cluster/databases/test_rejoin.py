"""A clone's `rejoin-command` makes former primaries and diverged replicas follow."""

import time
from dataclasses import replace

import pytest

from clusterd.cli.layout import plain_text
from clusterd.cli.render.status import StatusLayout, render_status
from clusterd.executor.effects import KillAgent
from clusterd.executor.inputs import AgentExited
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.state.command import CleanUp, ClearHold, SetAttributes, SetHold
from clusterd.state.operations import REJECTED, rejection_reason
from tests.cluster.configured import apply, calls
from tests.cluster.databases.cluster import (
    PLAIN,
    alive,
    boot,
    commit,
    database,
    failed_over,
    power_off,
    primaries,
    problems,
    rate,
    refuse,
    request_move,
    standby,
    status,
)
from tests.cluster.harness import N1, N2, N3, SPARSE, three

pytestmark = pytest.mark.variation_except_first

META = "OCF_RESKEY_CRM_meta_rejoin_"
REPAIRING = PLAIN.replace("Echo,", "Echo, params: {v: data},").replace(
    "promotable", "notify: true, rejoin-command: repair, promotable"
)
CHECKING = REPAIRING.replace("notify", "rejoin-if: check, rejoin-timeout: 2h, notify")
DEVICE = "power: {agent: 'fence:fence_x', params: {pcmk_host_check: none}}, "


def answer(world, node, action, status, stderr=""):
    exited = AgentExited(run="", status=status, stderr=stderr, wall=0.0)
    world.computers[node].faults["db@rejoin", action] = exited


def repairs(world, node=N1):
    return [effect for where, effect in calls(world, "rejoin") if where == node]


def actions(world, node=N1):
    """Return what has run for the clone, except monitors and notifications."""
    runs = (e for e in world.computers[node].executed if e.instance != "power")
    return [each.action for each in runs if each.action not in ("monitor", "notify")]


def crashed(text=REPAIRING, *, hangs=False):
    """Return a cluster whose former primary n1 is off, and will need a repair."""
    world = failed_over(text)
    refuse(world, N1, found=9)
    computer, world.killed = world.computers[N1], []
    computer.executed.clear()
    computer.hanging = {"rejoin"} if hangs else set()

    def on_effect(node, effect):
        is_repair = getattr(effect, "action", "") == "rejoin" and node == N1
        if is_repair and not computer.hanging:
            if ("db@rejoin", "rejoin") not in computer.faults:
                computer.faults.clear()
        elif isinstance(effect, KillAgent):
            world.killed.append(effect.run)

    world.on_effect = on_effect
    return world


def repairing(text=REPAIRING):
    world = crashed(text, hangs=True)
    boot(world, N1)
    assert actions(world) == ["rejoin"]
    return world


def kinds(world):
    return [each.kind for each in world.state(alive(world)).history]


@pytest.mark.parametrize("device", ["", DEVICE], ids=["no device", "fence device"])
def test_crashed_former_primary_is_repaired_before_its_agent_must_stop_it(device):
    world = crashed(REPAIRING.replace("{db:", f"{{{device}db:"))

    boot(world, N1)

    assert actions(world) == ["rejoin", "start"]
    (run,) = repairs(world)
    assert (run.command, run.timeout, run.forced) == ("repair", 3600.0, True)
    assert run.environment["OCF_RESKEY_v"] == "data"
    given = [run.environment[META + e] for e in ("primary", "reason", "keep_data")]
    assert given == [N2, "outdated", "false"]
    assert (primaries(world), problems(world)) == ([N2], {})
    assert world.state(N1).status.promotion_of("dbs").outdated == ()
    assert REJECTED not in kinds(world)


@pytest.mark.variation
def test_former_primary_that_starts_by_itself_is_not_repaired():
    world = failed_over(REPAIRING)

    boot(world, N1)
    request_move(world, N3)

    assert (calls(world, "rejoin"), primaries(world)) == ([], [N3])


@pytest.mark.variation
def test_former_primary_whose_start_fails_is_repaired():
    world = failed_over(REPAIRING)
    world.computers[N1].failing.add("start")
    world.start(N1)
    world.until(lambda: repairs(world), within=15.0)
    world.computers[N1].failing.clear()

    world.run(30.0)

    assert (len(world.computers[N1].active), problems(world)) == (1, {})


def test_last_primary_is_never_repaired():
    world = database(CHECKING, n1=1001)
    world.computers[N1].failing.add("start")
    power_off(world, N1)

    boot(world, N1)
    world.run(30.0)

    assert (calls(world, "rejoin"), calls(world, "rejoin-if")) == ([], [])


def test_repair_waits_for_a_healthy_successor():
    world = crashed()
    rate(world, n3=-1000)
    power_off(world, N2, N3)

    boot(world, N1, N3)
    assert repairs(world) == []
    assert "there is no healthy primary" in problems(world)["replica-rejoin"]["cause"]

    boot(world, N2)
    assert (len(repairs(world)), primaries(world)) == (1, [N2])


@pytest.mark.variation
def test_failed_repair_is_reported_and_repeated_with_growing_pauses():
    world = crashed()
    answer(world, N1, "rejoin", 2, "the disk is full\n")
    boot(world, N1)
    found = problems(world)["replica-rejoin"]
    assert found["cause"].startswith("`rejoin-command` failed: the disk is full")
    assert "n1 must rejoin" in problems(world)["resource-not-running"]["cause"]

    def next_attempt():
        count = len(repairs(world))
        return world.until(lambda: len(repairs(world)) > count, within=100.0)

    third, fourth = next_attempt(), next_attempt()

    assert (len(repairs(world)), round(fourth - third, -1)) == (4, 40)
    assert "start" not in actions(world)
    assert kinds(world).count("rejoin-failed") >= 4

    del world.computers[N1].faults["db@rejoin", "rejoin"]
    commit(world, CleanUp(resource="dbs"))
    assert problems(world) == {}


@pytest.mark.variation
def test_long_repair_delays_nothing_and_survives_a_cleanup_and_a_daemon_restart():
    world = repairing()
    (run,) = repairs(world)
    assert problems(world)["replica-rejoin"]["text"] == "dbs is rejoining on n1"
    assert status(world)["activity"] == "stable"

    commit(world, CleanUp())
    standby(world, N3)
    assert world.computers[N3].active == set()
    world.kill(N1)
    world.start(N1)
    world.run(5.0)

    assert (actions(world), world.killed) == (["rejoin"], [])
    world.computers[N1].faults.clear()
    world.feed(N1, world.computers[N1].results[run.run])
    world.run(5.0)
    assert len(world.computers[N1].active) == 1


def test_status_text_does_not_say_stable_during_a_repair():
    lines = render_status(status(repairing()), StatusLayout(calendar=time.gmtime))

    assert "is rejoining" in plain_text(lines)
    assert "stable" not in plain_text(lines)


@pytest.mark.variation
def test_failover_cancels_a_repair_and_does_not_wait_for_it():
    world = repairing()
    (first,) = repairs(world)

    power_off(world, N2)
    world.until(lambda: primaries(world) == [N3], within=20.0)
    world.run(15.0)

    assert world.killed == [first.run]
    assert repairs(world)[-1].environment[META + "primary"] == N3


@pytest.mark.variation
@pytest.mark.parametrize("kind", [HoldKind.BAN, HoldKind.STANDBY])
def test_operator_cancels_a_repair_and_the_instance_stays_stopped(kind):
    world = repairing()
    resource = "dbs" if kind is HoldKind.BAN else None

    commit(world, SetHold(hold=Hold(kind=kind, node=N1, resource=resource)))
    world.run(30.0)
    assert world.killed == [each.run for each in repairs(world)]
    assert "banned or in standby" in problems(world)["replica-rejoin"]["cause"]

    commit(world, ClearHold(node=N1, resource=resource))
    assert actions(world) == ["rejoin", "rejoin"]


@pytest.mark.parametrize(
    "where", [{}, {"node": N1}, {"resource": "dbs"}, {"resource": "db"}], ids=str
)
def test_no_repair_begins_in_maintenance(where):
    world = crashed()
    commit(world, SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, **where)))

    boot(world, N1)
    assert repairs(world) == []

    commit(world, ClearHold(kind=HoldKind.MAINTENANCE, **where))
    assert len(repairs(world)) == 1


def test_interrupted_repair_is_repeated_after_a_reboot_without_calling_the_agent():
    world = repairing()
    power_off(world, N1)
    world.run(15.0)

    boot(world, N1)

    assert actions(world) == ["rejoin", "rejoin"]


def test_log_refuses_a_start_during_a_repair_and_a_repair_of_a_running_instance():
    state = repairing().state(N2)
    (running,) = state.status.rejoin_operations(N1)
    start = Operation(
        operation_id="9.9",
        node=N1,
        session=running.session,
        instance="db:0",
        operation="start",
    )
    idle = replace(state, status=replace(state.status, rejoins=()))

    assert "has to succeed first" in rejection_reason(state, start)
    assert "already in progress" in rejection_reason(state, running)
    for node in (N2, N3):
        elsewhere = replace(running, node=node, session=state.member(node).session)
        assert rejection_reason(idle, elsewhere) == "the state of the clone has changed"


def test_removing_the_option_leaves_the_instance_to_its_agent():
    world = repairing()
    world.computers[N1].faults.clear()

    apply(world, REPAIRING.replace("rejoin-command: repair, ", ""))

    assert (len(world.killed), len(world.computers[N1].active)) == (1, 1)
    assert world.state(N1).status.rejoins == ()


def test_override_promotes_a_held_instance_and_its_successor_keeps_its_data():
    world = crashed()
    rate(world, n3=-1000)
    power_off(world, N2, N3)
    boot(world, N1, N3)
    world.computers[N1].faults.clear()

    request_move(world, N1, override=("outdated",))
    assert primaries(world) == [N1]
    refuse(world, N2, found=9)
    boot(world, N2)

    keeps = [each.environment[META + "keep_data"] for each in repairs(world, N2)]
    assert keeps[0] == "true"
    assert world.state(N1).status.promotion_of("dbs").overridden == (N3,)


def with_negative_scores(*nodes, status=0):
    world = database(CHECKING, n1=1001, n2=1000, n3=990)
    assert calls(world, "rejoin-if") == []
    for node in nodes:
        answer(world, node, "rejoin-if", status, "no route\n" * (status > 1))
        world.computers[node].executed.clear()
        world.computers[node].hanging = {"rejoin"}
    rate(world, **dict.fromkeys(nodes, -1000))
    world.run(3.0)
    return world


def test_diverged_replica_is_stopped_and_repaired_on_one_node_at_a_time():
    world = with_negative_scores(N2, N3)

    ((node, run),) = calls(world, "rejoin")
    assert actions(world, node) == ["rejoin-if", "stop", "rejoin"]
    assert (run.environment[META + "reason"], run.timeout) == ("diverged", 7200.0)

    rate(world, **{node: 1000})
    world.feed(node, world.computers[node].results[run.run])
    world.run(5.0)
    assert sorted(each for each, _ in calls(world, "rejoin")) == [N2, N3]
    assert len(world.computers[node].active) == 1


@pytest.mark.parametrize("code", [1, 2, 127])
def test_replica_keeps_running_unless_the_check_succeeds(code):
    world = with_negative_scores(N3, status=code)

    world.run(10.0)

    assert actions(world, N3) == ["rejoin-if", "rejoin-if"]
    found = problems(world).get("replica-rejoin", {"cause": ""})
    assert found["cause"].endswith("no route") == (code != 1)

    rate(world, n3=990)
    assert (problems(world), world.state(N1).status.rejoins) == ({}, ())


def test_check_for_a_score_that_has_just_risen_is_not_proposed():
    """Plans see an agent's scores with a delay."""
    world = with_negative_scores(N3, status=1)
    score = AttributeChange(
        node=N3, name="master-db", kind=AttributeKind.PERMANENT, value="990"
    )

    world.request(N1, SetAttributes(changes=(score,), agent="db", wall=world.now))
    commit(world, CleanUp())

    assert "refused" not in [note.name for _, _, note in world.notes]
    assert status(world)["activity"] == "stable"


def test_hung_check_does_not_delay_a_failover():
    world = database(CHECKING, n1=1001, n2=1000, n3=990)
    world.computers[N3].hanging = {"rejoin-if"}
    rate(world, n3=-1000)
    (run,) = world.computers[N3].runs_of("rejoin-if")

    power_off(world, N1)
    world.until(lambda: primaries(world) == [N2], within=10.0)

    # Its answer was about the former primary.
    world.feed(N3, world.computers[N3].results[run])
    world.run(3.0)
    assert "stop" not in actions(world, N3)


def test_replica_on_a_remote_member_is_repaired():
    world = three(timing=SPARSE)
    world.join("r1", through=N1, is_remote=True)
    world.run(3.0)
    rate(world, n1=1001, n2=1000, n3=990, r1=980)
    place = "constraints: {location: [{resource: dbs, prefers: r1, score: 0}]}\n"
    apply(world, f"{CHECKING}nodes: {{r1: {{}}}}\n{place}")
    world.computers["r1"].executed.clear()

    rate(world, r1=-1000)
    world.run(3.0)

    assert actions(world, "r1") == ["rejoin-if", "stop", "rejoin", "start"]
