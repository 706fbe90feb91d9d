"""A planner or runner that new processes do not repair."""

from clusterd.executor.inputs import RunnerAttached, RunnerLost
from clusterd.model.membership import MemberState
from clusterd.model.status import Hold, HoldKind
from clusterd.node.effects import RequestPlan
from clusterd.node.helper_watch import (
    PLAN_FAILURES_MAX,
    RUNNER_OUTAGE_MAX,
    RUNNER_PROBATION,
    PlannerWatch,
    RunnerWatch,
)
from clusterd.node.inputs import PlanFailed
from clusterd.state.command import SetHold
from clusterd.state.replicated import Replicated
from tests.unit.node.harness import WALL, three_with_vip


def _withhold(world, node, kind):
    """Drop one kind of effect of a node, and return the list that collects them."""
    withheld, perform = [], world._perform_one

    def perform_others(name, effect):
        if name == node and isinstance(effect, kind):
            withheld.append(effect)
        else:
            perform(name, effect)

    world._perform_one = perform_others
    return withheld


def _drain(world, node):
    hold = Hold(kind=HoldKind.STANDBY, node=node, since_wall=WALL)
    world.request(node, SetHold(hold=hold))


def test_repeated_planner_failures_move_the_role():
    world = three_with_vip()
    (holder,), leader = world.holders(), world.leader()
    requests = _withhold(world, leader, RequestPlan)
    _drain(world, holder)
    world.run(2.0)

    for _ in range(PLAN_FAILURES_MAX):
        assert world.leader() == leader
        number = requests[-1].correlation_id
        world.feed(leader, PlanFailed(correlation_id=number, error="it hangs"))
        world.run(0.5)
    world.until(lambda: world.holders() not in ([], [holder]))
    world.run(1.0)

    assert world.leader() != leader


def test_handovers_become_rarer_until_a_plan_succeeds():
    watch, state = PlannerWatch(), Replicated().view(has_quorum=True, now_wall=0.0)

    def failures_until_handover():
        for count in range(1, 100):
            watch.on_request(count, state, 0.0)
            if watch.on_failure(count):
                watch.on_leadership_change()
                return count
        return None

    assert [failures_until_handover() for _ in range(3)] == [3, 6, 12]
    watch.on_request(1, state, 0.0)
    watch.on_plan(1, 0.0)
    assert failures_until_handover() == 3


def test_node_without_a_runner_gives_up_its_resources_and_returns_with_one():
    world = three_with_vip()
    (holder,) = world.holders()
    other = next(each for each in world.computers if each != holder)
    world.feed(holder, RunnerLost())
    _drain(world, holder)
    world.run(2.0)

    assert world.holders() == [holder]
    world.until(lambda: world.holders() not in ([], [holder]), RUNNER_OUTAGE_MAX + 10)
    world.run(3.0)
    assert world.state(other).member(holder).state is MemberState.OFFLINE

    world.feed(holder, RunnerAttached(boot="another"))
    world.run(RUNNER_PROBATION + 3.0)
    assert world.state(other).member(holder).state is MemberState.ONLINE


def test_outage_continues_through_new_runners_but_not_through_a_slow_one():
    for boots, is_exhausted in (("abcdefghijkl", True), ("a" * 12, False)):
        watch = RunnerWatch(0.0)
        for number, boot in enumerate(boots):
            watch.on_attached(boot, 10.0 * number)
            watch.on_lost(10.0 * number + 4.0)

        assert watch.is_exhausted(10.0 * len(boots)) is is_exhausted
