"""A wrong or jumping wall clock does not affect leases or failover."""

from dataclasses import replace

import pytest

from clusterd.model.names import NodeName
from clusterd.model.resource import Meta
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import LeadershipRequested
from clusterd.state.command import IssueToken, SetHold
from clusterd.state.reply import Accepted
from tests.cluster.configured import calls, running
from tests.cluster.harness import N1, N2, N3, WALL, World, one_vip, three_with_vip

pytestmark = pytest.mark.variation_except_first

HOUR = 3600.0
JUMPS = [-30 * 365 * 24 * HOUR, -5 * HOUR, 5 * HOUR, 30 * 365 * 24 * HOUR]


def _unsettling(world: World, since: float) -> set[str]:
    """Return the names of notes that tell of a changed leader, member or resource."""
    kinds = {"node-lost", "node-released", "coordinator", "failed", "stalled"}
    return {note.name for at, _, note in world.notes if at >= since} & kinds


@pytest.mark.long_except("leader--946080000.0", "holder-946080000.0", "all-18000.0")
@pytest.mark.parametrize("jump", JUMPS)
@pytest.mark.parametrize("who", ["leader", "holder", "all"])
def test_wall_clock_jump_moves_nothing(jump: float, who: str) -> None:
    world = three_with_vip()
    (holder,) = world.holders()
    struck = {"leader": [world.leader()], "holder": [holder], "all": [N1, N2, N3]}[who]
    leader, since = world.leader(), world.now
    runs = len(world.computers[holder].runs_of("start"))

    for name in struck:
        world.computers[name].wall_error = jump
    world.run(5.0)

    token = IssueToken(digest="d", expires_wall=WALL + 1e6, wall=WALL)
    assert isinstance(world.request(struck[0], token), Accepted)
    assert world.leader() == leader
    assert world.holders() == [holder]
    assert world.machine(holder).facts(world.now).lease_valid
    assert len(world.computers[holder].runs_of("start")) == runs
    assert _unsettling(world, since) == set()


@pytest.mark.parametrize("jump", JUMPS)
def test_wrong_wall_clock_does_not_shorten_failover(
    jump: float,
) -> None:
    right, wrong = _time_to_recover(0.0), _time_to_recover(jump)

    assert wrong == pytest.approx(right)


def _time_to_recover(wall_error: float) -> float:
    world = three_with_vip()
    (holder,) = world.holders()
    cut_at = world.now
    world.cut.add(holder)
    for name, computer in world.computers.items():
        computer.wall_error = 0.0 if name == holder else wall_error
    return world.until(lambda: _is_elsewhere(world, holder)) - cut_at


def _is_elsewhere(world: World, holder: NodeName) -> bool:
    return any(name != holder for name in world.holders())


def test_log_replay_does_not_log_old_history_again() -> None:
    world = three_with_vip()
    (holder,) = world.holders()
    other = next(n for n in (N1, N2, N3) if n not in (holder, world.leader()))
    since = world.now
    world.kill(other)

    world.start(other)
    world.run(1.0)

    told = [note.name for at, who, note in world.notes if who == other and at >= since]
    assert told
    assert not {"founded", "joined"} & set(told)


def test_failure_on_a_node_with_a_slow_clock_is_recovered() -> None:
    world = three_with_vip()
    wanted = replace(one_vip(), resource_defaults=Meta(failure_timeout=60.0))
    world.configure(world.leader(), wanted)
    world.settle()
    (holder,) = world.holders()
    world.feed(next(each for each in (N1, N2) if each != holder), LeadershipRequested())
    world.run(1.0)
    world.computers[holder].wall_error = -HOUR

    world.computers[holder].active.clear()
    world.run(30.0)

    assert world.leader() != holder
    assert world.holders() != []


def test_date_rule_is_evaluated_again_when_the_clock_is_set_back() -> None:
    since_2020 = "{date: {test: gt, start: '2020-01-01'}}"
    rule = f"{{when: {since_2020}, meta: {{target-role: Stopped}}}}"
    world = running(f"resources: {{a: {{agent: test:Echo, rules: [{rule}]}}}}")
    assert calls(world, "start") == []

    world.computers[world.leader()].wall_error = -10 * 365 * 24 * HOUR
    world.run(1.0)

    assert len(calls(world, "start")) == 1


@pytest.mark.parametrize("jump", [-2 * HOUR, 2 * HOUR])
@pytest.mark.parametrize("when", ["before", "after", "with a new coordinator"])
def test_hold_lasts_for_its_duration_if_the_coordinators_clock_is_wrong(jump, when):
    world = three_with_vip()
    leader, (holder,) = world.leader(), world.holders()
    other = N2 if leader == N1 else N1
    if when == "before":
        world.computers[leader].wall_error = jump
    wall = WALL + world.now
    hold = Hold(kind=HoldKind.MAINTENANCE, since_wall=wall, until_wall=wall + 6.0)
    world.request(other, SetHold(hold=hold))
    world.computers[holder].active.clear()
    world.run(1.0)
    world.computers[leader].wall_error = jump
    if when == "with a new coordinator":
        world.computers[other].wall_error = jump
        world.feed(other, LeadershipRequested())

    world.run(4.5)
    assert (world.state(other).status.holds, world.holders()) == ((hold,), [])
    world.run(1.5)
    assert world.state(other).status.holds == ()
