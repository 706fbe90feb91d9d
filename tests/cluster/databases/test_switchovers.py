"""Promotion scores move the role only when the agents have finished setting them."""

import pytest

from clusterd.coordinator.progress import COMMIT_TIMEOUT
from clusterd.executor.inputs import AgentExited
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetAttributes, SetHold
from clusterd.state.formats import FORMAT_3
from tests.cluster.configured import apply, calls
from tests.cluster.databases.cluster import (
    GROUP,
    PLAIN,
    database,
    power_off,
    primaries,
    rate,
    request_move,
)
from tests.cluster.harness import N1, N2, N3, three

pytestmark = pytest.mark.variation_except_first

WITH_ADDRESS = """\
resources:
  db: {agent: test:Echo, meta: {release: process}}
  ip: {agent: test:Echo, meta: {release: process}}
clones: {dbs: {resource: db, promotable: true, notify: true}}
constraints:
  colocation: [{resource: ip, with: dbs, with-role: promoted}]
  order: [{first: dbs, first-action: promote, then: ip, then-action: start}]
"""


def promoted_on_n1(text=WITH_ADDRESS):
    world = database(text, n1=1)
    assert primaries(world) == [N1]
    for each in world.computers.values():
        each.executed.clear()
    return world


def begin_monitor(world, node):
    """Wait for the next monitor of db, and return a function that lets it end."""
    computer, runs = world.computers[node], []

    def hold(name, effect):
        is_run = name == node and getattr(effect, "action", "") == "monitor"
        computer.is_holding_back = is_run and not runs and "db" in effect.instance
        if computer.is_holding_back:
            runs.append(effect.run)

    world.on_effect = hold
    world.until(lambda: runs, within=20.0)
    computer.is_holding_back = False

    def end(status=None):
        result = computer.results[runs[0]]
        if status is not None:
            result = AgentExited(run=result.run, status=status, wall=result.wall)
        world.feed(node, result)
        world.run(3.0)

    return end


def score(world, node, value, wait=4.0):
    """Set a score as the agent does, and wait for longer than the debounce."""
    change = AttributeChange(
        node=node,
        name="master-db",
        kind=AttributeKind.PERMANENT,
        value=None if value is None else str(value),
    )
    world.request(N3, SetAttributes(changes=(change,), agent="db"))
    world.run(wait)


def disturbances(world):
    return [e for action in ("demote", "stop", "notify") for e in calls(world, action)]


@pytest.mark.parametrize("text", [WITH_ADDRESS, GROUP], ids=["address", "group"])
@pytest.mark.parametrize("last_wait", [0.0, 4.0])
def test_primary_that_scores_its_replicas_first_stays_promoted(text, last_wait):
    world = promoted_on_n1(text)
    end = begin_monitor(world, N1)

    score(world, N2, 1000)
    score(world, N3, 990)
    score(world, N1, 1001, wait=last_wait)
    end()

    assert (primaries(world), disturbances(world)) == ([N1], [])
    assert not any(each.pending for each in world.state(N3).status.history.values())


@pytest.mark.parametrize("interim", [None, 0, -1, "-INFINITY"])
def test_primary_that_lowers_and_restores_its_score_stays_promoted(interim):
    world = promoted_on_n1()
    score(world, N2, 1)
    end = begin_monitor(world, N1)

    score(world, N1, interim)
    score(world, N1, 1, wait=0.0)
    end()

    assert (primaries(world), disturbances(world)) == ([N1], [])


def test_replica_that_raises_and_restores_its_score_is_not_promoted():
    world = promoted_on_n1()
    end = begin_monitor(world, N2)

    score(world, N2, 5)
    score(world, N2, 0, wait=0.0)
    end()

    assert (primaries(world), disturbances(world)) == ([N1], [])


def test_new_coordinator_waits_for_the_monitor_too():
    world = promoted_on_n1()
    end = begin_monitor(world, N1)
    score(world, N2, 1000)
    former = world.leader()

    world.machine(former)._driver.transfer_leadership()
    world.run(4.0)
    score(world, N1, 1001)
    end()

    assert world.leader() != former
    assert (primaries(world), disturbances(world)) == ([N1], [])


def test_scores_that_remain_move_the_role_when_the_monitor_ends():
    world = promoted_on_n1()
    end = begin_monitor(world, N1)
    score(world, N2, 1000)
    assert primaries(world) == [N1]

    end()

    assert primaries(world) == [N2]
    assert "ip" in world.computers[N2].active


def test_second_switchover_is_checked_again():
    world = promoted_on_n1()
    score(world, N2, 5)
    assert primaries(world) == [N2]
    end = begin_monitor(world, N2)

    score(world, N3, 1000)
    score(world, N2, 1001)
    end()

    assert [node for node, _ in calls(world, "demote")] == [N1]


def test_primary_with_a_negative_score_does_not_wait_for_a_slow_replica():
    world = promoted_on_n1()
    score(world, N2, 1)
    begin_monitor(world, N2)

    score(world, N1, -1)

    assert N1 not in primaries(world)


@pytest.mark.parametrize("cause", ["failure", "power", "standby", "move"])
def test_other_causes_do_not_wait_and_use_the_real_scores(cause):
    world = promoted_on_n1(PLAIN)  # A notification would wait for the monitor.
    end = begin_monitor(world, N1)
    score(world, N3, 990)
    score(world, N2, 1000)

    if cause == "failure":
        end(status=9)
    elif cause == "power":
        power_off(world, N1)
    elif cause == "standby":
        world.request(N3, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    else:
        request_move(world, N2)

    world.until(lambda: primaries(world) == [N2], within=5.0)


def test_dependent_is_recovered_while_the_switchover_waits():
    world = promoted_on_n1()
    begin_monitor(world, N1)
    score(world, N2, 1000)

    world.computers[N1].active.remove("ip")
    world.until(lambda: "ip" in world.computers[N1].active, within=11.0)

    assert calls(world, "demote") == []


def test_extra_monitor_changes_neither_the_history_nor_the_release_class():
    world = promoted_on_n1(PLAIN)
    before = world.state(N3).status.of(N1, "db")
    end = begin_monitor(world, N1)
    score(world, N2, 1000)
    waiting = world.state(N3).status.of(N1, "db")
    score(world, N1, 1001)

    world.computers[N1].failing.add("monitor")
    end()

    assert [each.only_scores for each in waiting.pending] == [True]
    assert waiting.protection == before.protection
    assert world.state(N3).status.of(N1, "db") == before
    assert world.state(N3).status.fail_counts == ()


def test_scores_below_that_of_the_primary_cause_no_extra_monitor():
    world = promoted_on_n1()

    score(world, N1, 1001)
    score(world, N2, 1000)

    assert all("@" in each.run for _, each in calls(world, "monitor"))


def test_extra_monitor_is_proposed_again_if_its_proposal_is_lost(monkeypatch):
    world = promoted_on_n1(PLAIN)
    coordinator = world.machine(world.leader())._leadership.coordinator
    check = coordinator._check_switchovers
    with monkeypatch.context() as patch:
        patch.setattr(coordinator, "_check_switchovers", lambda e: check(e)[:0])
        score(world, N2, 1000)
    assert primaries(world) == [N1]

    world.until(lambda: primaries(world) == [N2], within=COMMIT_TIMEOUT)


def test_format_3_has_no_extra_monitor():
    world = three(log_format=FORMAT_3)
    rate(world, n1=1)
    apply(world, WITH_ADDRESS)
    assert primaries(world) == [N1]
    begin_monitor(world, N1)

    score(world, N2, 1000)

    assert primaries(world) == [N2]
