"""Changing the timing profile of a running cluster."""

from dataclasses import replace

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.node.inputs import RecoveryRequested
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import BOUNDS, DEFAULT, FAST, SLOW, ULTRAFAST, Timing
from clusterd.state.command import SetTiming
from clusterd.state.reply import Accepted
from clusterd.state.timing import takeover_timing, unconfirmed
from tests.cluster.harness import N1, N2, N3, World, three_with_vip

pytestmark = pytest.mark.variation_except_first


def _begin(world: World, profile: Timing, through: NodeName = N1) -> None:
    reply = world.request(through, SetTiming(profile=profile, initial=FAST))
    assert isinstance(reply, Accepted)


def _change(world: World, profile: Timing, through: NodeName = N1) -> None:
    _begin(world, profile, through)
    world.until(lambda: not unconfirmed(world.state(through)), within=30.0)


def _lost(world: World, seen_by: NodeName = N1) -> list[str]:
    return [e.node for e in world.state(seen_by).history if e.kind == "node-lost"]


def _holder_and_other(world: World) -> tuple[NodeName, NodeName]:
    (holder,) = world.holders()
    return holder, N2 if holder == N1 else N1


@pytest.fixture
def world() -> World:
    return three_with_vip(has_filter=True)


def test_changes_in_both_directions_lose_no_node_and_no_leader(world: World) -> None:
    term = world.state(N1).term
    for profile in (ULTRAFAST, SLOW, FAST):
        _change(world, profile)
        world.run(3 * profile.loss)

        for name, computer in world.computers.items():
            assert world.machine(name).settings.timing == profile
            left = computer.leases[-1].until - world.now
            assert profile.lease - profile.heartbeat - 0.01 < left <= profile.lease

    assert (_lost(world), world.state(N1).term) == ([], term)
    assert sum(len(each.runs_of("start")) for each in world.computers.values()) == 1


def test_takeover_is_faster_after_the_change(world: World) -> None:
    _change(world, ULTRAFAST)
    holder, _ = _holder_and_other(world)
    world.cut.add(holder)
    began = world.now

    moved = world.until(lambda: bool(set(world.holders()) - {holder}))

    assert moved >= world.computers[holder].leases[-1].until + BOUNDS.kernel_filter
    assert moved - began < FAST.loss


@pytest.mark.parametrize("delay", [None, 0.0, 1.5, 2.9, 3.2])
def test_takeover_waits_for_the_longer_lease(world: World, delay: float | None) -> None:
    """The holder is cut off before the change, or `delay` seconds after it."""
    _change(world, DEFAULT)
    holder, other = _holder_and_other(world)
    if delay is None:
        world.cut.add(holder)
    _begin(world, ULTRAFAST, other)
    world.run(delay or 0.0)
    world.cut.add(holder)

    moved = world.until(lambda: bool(set(world.holders()) - {holder}))

    granted = max(
        each.until for each in world.computers[holder].leases if not each.asked
    )
    assert moved >= granted + BOUNDS.kernel_filter


def test_change_waits_for_an_online_node_that_lags(world: World) -> None:
    _change(world, DEFAULT)
    leader = world.leader()
    slow = N3 if leader != N3 else N2
    world.computers[slow].is_disk_stuck = True

    _begin(world, ULTRAFAST, leader)
    world.run(2 * DEFAULT.lease)

    assert unconfirmed(world.state(leader)) == (slow,)
    assert _lost(world, leader) == []


def test_restart_with_an_old_commit_index_keeps_the_short_lease(world: World) -> None:
    disk = world.computers[N3].disk
    before = disk.hard_state.commit
    _change(world, ULTRAFAST)
    world.kill(N3)
    disk.hard_state = replace(disk.hard_state, commit=before)
    world.passes_log = False
    world.computers[N3].leases.clear()

    world.start(N3)
    world.run(0.1)

    assert world.state(N3).timing is None
    assert 0 < world.computers[N3].leases[-1].until - world.now <= ULTRAFAST.lease


def test_node_that_was_down_throughout_adopts_the_profile(world: World) -> None:
    _change(world, DEFAULT)
    world.kill(N3)
    _change(world, ULTRAFAST)

    world.start(N3)
    world.until(
        lambda: all(m.state is MemberState.ONLINE for m in world.state(N1).members)
    )
    world.run(2.0)

    assert world.machine(N3).settings.timing == ULTRAFAST
    assert _lost(world) == [N3]


def test_joining_node_takes_the_profile_from_the_log(world: World) -> None:
    _change(world, SLOW)

    world.join(NodeName("n4"), through=N1)
    world.run(2 * SLOW.loss)

    assert world.machine(NodeName("n4")).settings.timing == SLOW
    assert _lost(world) == []


def test_recovery_completes_a_change_that_lost_its_quorum(world: World) -> None:
    _begin(world, ULTRAFAST)
    world.kill(N2)
    world.kill(N3)
    world.run(3.0)

    world.feed(N1, RecoveryRequested(correlation_id=999, author="alice"))
    world.run(5.0)

    assert world.machine(N1).settings.timing == ULTRAFAST


def test_wait_without_nftables_covers_the_shortest_address_lifetime(
    world: World,
) -> None:
    state = world.state(N1)
    member = replace(state.members[0], has_filter=False)

    timing = takeover_timing(state, member, ULTRAFAST)

    assert takeover_wait(timing, 0.0) == takeover_wait(FAST, 0.0)
