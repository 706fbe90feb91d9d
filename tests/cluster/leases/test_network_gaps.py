"""Gaps in the network: who is evicted, fenced, frozen and resumed."""

import re
from dataclasses import replace

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.model.agent import AgentName
from clusterd.model.fencing import FencingState
from clusterd.model.membership import MemberState
from clusterd.model.resource import Meta, OnDoubt, Primitive, Release
from clusterd.node.inputs import GuardAttached, GuardFrozen
from clusterd.safety.timing import FAST, FROZEN_MAX, PROFILES
from clusterd.state.formats import FORMAT_3
from tests.cluster.harness import N1, N2, N3, World, one_vip, three, three_with_vip
from tests.cluster.pairs import confirmed_off, other, two_with_vip

pytestmark = pytest.mark.variation_except_first


def _sessions(world):
    return [(each.state, each.session) for each in world.state(N1).members]


def _gap(world, nodes, seconds):
    world.cut |= set(nodes)
    world.run(seconds)
    world.cut.clear()


@pytest.mark.long_except(
    "['n1']-ultrafast",
    "['n3']-fastest",
    "['n1']-fast",
    "['n1', 'n2', 'n3']-default",
    "['n3']-slow",
)
@pytest.mark.parametrize("timing", PROFILES.values(), ids=PROFILES)
@pytest.mark.parametrize("nodes", [[N1], [N3], [N1, N2, N3]], ids=str)
def test_each_profile_survives_the_gap_that_it_states(timing, nodes):
    world = World(timing)
    world.bootstrap(N1)
    world.run(4 * timing.loss)
    for name in (N2, N3):
        world.join(name, through=N1)
        world.run(4 * timing.loss)
    before = _sessions(world)
    assert {state for state, _ in before} == {MemberState.ONLINE}

    def all_have_leases():
        assert all(world.machine(e).facts(world.now).lease_valid for e in (N1, N2, N3))

    world.watch = all_have_leases
    for _ in range(5):
        _gap(world, nodes, 0.999 * timing.longest_gap)
        world.run(2 * timing.lease + 0.23 * timing.heartbeat)

    assert _sessions(world) == before


class FreezingGuards:
    """Guards that freeze when a lease ends with their permission."""

    def __init__(self, world):
        self.world, self.frozen = world, set()
        for name in world.computers:
            world.feed(
                name, GuardAttached(has_filter=False, forfeited=0, can_freeze=True)
            )
        world.watch = self._step

    def _step(self):
        world = self.world
        for name, computer in world.computers.items():
            lease = computer.leases[-1]
            is_frozen = lease.until <= world.now < lease.freeze_until
            if is_frozen != (name in self.frozen):
                self.frozen ^= {name}
                if is_frozen or lease.until > world.now:
                    report = GuardFrozen(session=lease.session, is_frozen=is_frozen)
                    world._queue.append((name, report))


def _freezing(release=Release.KERNEL, world=None, on_doubt=None):
    world = world or three_with_vip()
    for computer in world.computers.values():
        computer.evidence = release
    world.configure(N1, replace(one_vip(), resources=()))
    world.settle()
    defaults = Meta(on_doubt=on_doubt)
    world.configure(N1, replace(one_vip(release), resource_defaults=defaults))
    world.settle()
    return world, FreezingGuards(world)


def test_long_gap_on_all_links_evicts_nobody_and_runs_no_monitor():
    world, guards = _freezing()
    (holder,), before = world.holders(), _sessions(world)
    executed = world.computers[holder].executed
    executed.clear()

    _gap(world, [N1, N2, N3], 20.0)
    assert (guards.frozen, executed) == ({N1, N2, N3}, [])
    world.cut.add(holder)  # Its link returns last.
    world.run(FAST.lease / 3)
    world.cut.clear()
    world.run(5.0)

    assert (guards.frozen, _sessions(world)) == (set(), before)
    assert [each.action for each in executed] == ["monitor"]


def _thaw_events(world):
    return [each for each in world.state(N2).history if each.kind == "thawed"]


def test_history_has_the_freeze_of_each_node_that_ran_a_resource():
    world, _ = _freezing()
    (holder,) = world.holders()

    _gap(world, [N1, N2, N3], 20.0)
    world.run(5.0)

    (thaw,) = _thaw_events(world)
    seconds = re.fullmatch(f"resources on {holder} were frozen for (.*) s", thaw.text)
    assert float(seconds[1]) == pytest.approx(20.0 - FAST.lease, abs=0.5)


def test_freeze_is_not_written_to_a_log_that_older_releases_read():
    world, guards = _freezing(world=three(log_format=FORMAT_3))
    before = _sessions(world)

    _gap(world, [N1, N2, N3], 20.0)
    assert guards.frozen == {N1, N2, N3}
    world.run(5.0)

    assert (guards.frozen, _sessions(world)) == (set(), before)
    assert _thaw_events(world) == []


def test_two_voters_without_a_fence_device_resume_after_a_long_gap():
    world, guards = _freezing(
        world=two_with_vip(with_switch=False), on_doubt=OnDoubt.STOP
    )
    holders, before = world.holders(), _sessions(world)

    _gap(world, [N1], 20.0)
    assert guards.frozen == set(holders)
    world.run(5.0)

    assert (guards.frozen, _sessions(world)) == (set(), before)
    assert world.holders() == holders
    assert len(_thaw_events(world)) == 1


def test_frozen_voter_of_two_does_not_resume_after_a_takeover():
    """The operator wrongly confirms that it is off."""
    world, guards = _freezing(
        world=two_with_vip(with_switch=False), on_doubt=OnDoubt.STOP
    )
    (holder,) = world.holders()
    survivor, leases = other(holder), world.computers[holder].leases
    world.split = True
    world.run(3.0)
    assert holder in guards.frozen

    world.request(survivor, confirmed_off(world, holder))
    world.until(lambda: survivor in world.holders())
    session = leases[-1].session
    world.split = False
    world.run(5.0)

    assert not any(each.resumes and each.session == session for each in leases)
    assert world.holders() == [survivor]


def test_evicted_node_does_not_resume():
    world, _ = _freezing()
    (holder,) = world.holders()
    leases = world.computers[holder].leases
    session = leases[-1].session

    _gap(world, [holder], 5.0)
    world.run(5.0)

    assert not any(each.resumes for each in leases)
    assert world.state(N1).member(holder).session == session + 1


@pytest.mark.parametrize(
    ("release", "seconds"),
    [(Release.KERNEL, FROZEN_MAX + 2.0), (Release.STOP, 2.0), (Release.FENCE, 2.0)],
)
def test_session_ends_after_the_bound_or_with_what_cannot_be_frozen(release, seconds):
    world, _ = _freezing(release)
    (holder,) = world.holders()

    _gap(world, [N1, N2, N3], seconds)

    assert world.computers[holder].leases[-1].asked


def test_fencing_that_has_not_reached_its_device_ends_when_the_target_is_back():
    world = three_with_vip(Release.FENCE)
    switch = Primitive(
        name="ipmi",
        agent=AgentName("fence", "", "fence_x"),
        params={"pcmk_host_check": "none", "pcmk_delay_base": "5s"},
    )
    plain = one_vip(Release.FENCE)
    world.configure(N1, replace(plain, resources=(*plain.resources, switch)))
    world.settle()
    (holder,) = world.holders()
    peer = N2 if holder == N1 else N1

    world.cut.add(holder)
    world.until(lambda: world.state(peer).fencing_of(holder) is not None)
    world.run(4.7)
    world.cut.clear()
    world.run(10.0)

    assert [e.state for e in world.state(peer).fencings] == [FencingState.WITHDRAWN]
    assert world.state(peer).member(holder).state is MemberState.ONLINE


def test_service_that_dies_of_a_freeze_is_restarted_without_a_fail_count():
    world, _ = _freezing()
    (holder,) = world.holders()

    _gap(world, [N1, N2, N3], 20.0)
    died = AgentExited(run="", status=1)
    world.computers[holder].faults["vip", "monitor"] = died
    world.until(lambda: world.computers[holder].runs_of("stop")[1:])
    world.computers[holder].faults.clear()
    world.run(5.0)

    (failed,) = (each for each in world.state(N1).history if each.kind == "failed")
    assert "had just been frozen" in failed.cause
    assert (world.holders(), world.state(N1).status.fail_counts) == ([holder], ())
