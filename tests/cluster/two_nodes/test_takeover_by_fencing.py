"""Two nodes without a witness: the survivor fences its partner and takes over."""

from dataclasses import replace

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Primitive, Release
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import ReleaseRequested, Tick
from clusterd.state.backup import saved_part
from clusterd.state.command import (
    ConfirmRestore,
    RemoveMember,
    Restore,
    SetHold,
    StartFencing,
)
from clusterd.state.command import Release as Released
from clusterd.state.reply import Accepted, Refused
from tests.cluster.fencing.site import SWITCH
from tests.cluster.harness import N1, N2, N3, WALL, World, one_vip
from tests.cluster.pairs import (
    TOKEN,
    confirmed_off,
    other,
    power_off,
    power_off_and_cut,
    two_with_vip,
)

pytestmark = pytest.mark.variation_except_first


def _shots(world: World) -> list[NodeName | None]:
    cutting = (FenceAction.OFF, FenceAction.REBOOT)
    return [e.target for e in world.fenced if e.instruction.action in cutting]


def test_survivor_fences_partner_and_takes_over() -> None:
    world = two_with_vip(release=Release.FENCE)
    (holder,) = world.holders()
    survivor = other(holder)

    power_off_and_cut(world, holder)
    world.until(lambda: world.holders() == [survivor], within=15.0)

    assert _shots(world) == [holder]
    member = world.state(survivor).member(holder)
    assert member is not None
    assert (member.state, member.proof) == (MemberState.OFFLINE, Proof.FENCED)
    assert isinstance(world.request(survivor, TOKEN), Accepted), "it decides alone"


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_restored_fence_device_is_used_only_after_confirmation(
    *,
    is_confirmed: bool,
) -> None:
    world = two_with_vip(release=Release.FENCE)
    state = world.state(N1)
    world.request(
        N1, Restore(saved=saved_part(state), fingerprint="", base=state.version)
    )
    if is_confirmed:
        world.request(N1, ConfirmRestore())
    world.settle()

    power_off_and_cut(world, N2)
    world.run(15.0)

    assert _shots(world) == [N2] * is_confirmed


def test_survivor_without_device_waits_and_warns_once() -> None:
    world = two_with_vip(with_switch=False)
    (holder,) = world.holders()
    survivor = other(holder)

    power_off_and_cut(world, holder)
    world.run(30.0)

    assert world.holders() == []
    told = [note.name for _, name, note in world.notes if name == survivor]
    assert told.count("alone") == 1


def test_fabric_device_does_not_allow_takeover() -> None:
    """Each node could cut the other's storage access, and both continue."""
    fabric = replace(SWITCH, meta=Meta(extra={"provides": "unfencing"}))
    world = two_with_vip(with_switch=False)
    world.switch = lambda _: Answer(status=0)
    world.configure(N1, Configuration(resources=(*one_vip().resources, fabric)))
    world.settle()
    (holder,) = world.holders()
    let_in = _shots(world)

    power_off_and_cut(world, holder)
    world.run(20.0)

    assert _shots(world) == let_in
    assert world.holders() == []


def test_manual_confirmation_allows_takeover() -> None:
    world = two_with_vip(with_switch=False)
    (holder,) = world.holders()
    survivor = other(holder)
    power_off_and_cut(world, holder)
    world.run(5.0)

    reply = world.request(survivor, confirmed_off(world, holder))
    world.until(lambda: world.holders() == [survivor], within=5.0)

    assert isinstance(reply, Accepted)
    member = world.state(survivor).member(holder)
    assert member is not None
    assert member.proof is Proof.CONFIRMED


def test_confirmation_is_refused_on_a_node_that_started_alone() -> None:
    world = two_with_vip(with_switch=False)
    for name in (N1, N2):
        power_off_and_cut(world, name)
    world.cut = {N2}
    world.start(N1)
    world.run(5.0)

    reply = world.request(N1, confirmed_off(world, N2))

    assert isinstance(reply, Refused)
    assert world.holders() == []


def _lose_follower_as_leader_evicts_itself(world: World) -> tuple[NodeName, NodeName]:
    """End the leader's lease before it steps down: it appends its own eviction."""
    survivor = world.leader()
    power_off_and_cut(world, other(survivor))
    world.release(survivor, world.state(survivor).member(survivor).session)
    world.until(lambda: _in_log(world, survivor, survivor).state is MemberState.LOST)
    return survivor, other(survivor)


def _lose_leader_after_it_evicted_follower(world: World) -> tuple[NodeName, NodeName]:
    partner = world.leader()
    survivor = other(partner)
    world.computers[survivor].is_guard_frozen = True
    world.feed(survivor, ReleaseRequested())
    world.until(lambda: _in_log(world, survivor, survivor).state is MemberState.LOST)
    power_off_and_cut(world, partner)
    world.computers[survivor].is_guard_frozen = False
    return survivor, partner


def _lose_follower_as_leader_readmits_it(world: World) -> tuple[NodeName, NodeName]:
    """Leave a newer session of the partner in the survivor's log than in its state."""
    survivor = world.leader()
    partner = other(survivor)
    session = world.state(survivor).member(partner).session

    def watch() -> None:
        if _in_log(world, survivor, partner).session > session:
            power_off_and_cut(world, partner)

    world.watch = watch
    world.release(partner, session)
    world.until(lambda: partner in world.cut)
    world.watch = lambda: None
    assert world.state(survivor).member(partner).session == session
    return survivor, partner


def _in_log(world: World, node: NodeName, name: NodeName) -> Member:
    return world.machine(node)._driver.preview_log().member(name)


@pytest.mark.parametrize("with_switch", [False, True])
@pytest.mark.parametrize(
    "fault",
    [
        _lose_follower_as_leader_evicts_itself,
        _lose_leader_after_it_evicted_follower,
        _lose_follower_as_leader_readmits_it,
    ],
)
def test_takeover_during_a_membership_change(fault, with_switch) -> None:
    world = two_with_vip(with_switch=with_switch)
    survivor, partner = fault(world)

    if not with_switch:
        world.run(5.0)
        assert isinstance(
            world.request(survivor, confirmed_off(world, partner)), Accepted
        )
    world.until(lambda: len(world.machine(survivor).voters) == 1, within=15.0)
    world.run(10.0)

    assert world.holders() == [survivor]
    assert world.state(survivor).member(survivor).state is MemberState.ONLINE
    assert _shots(world) == [partner] * with_switch


@pytest.mark.parametrize("is_requested", [False, True])
def test_survivor_does_not_fence_itself_while_it_cannot_fence_its_partner(
    is_requested,
) -> None:
    world = two_with_vip(release=Release.FENCE)
    assert world.holders() == [world.leader()]
    world.switch = lambda _: Answer(status=1, stderr="no route to host")
    survivor, partner = _lose_follower_as_leader_evicts_itself(world)
    if is_requested:
        request = StartFencing(
            target=survivor, action=FenceAction.OFF, reason="test", by_operator=True
        )
        world.submit(survivor, request)

    world.run(120.0)

    assert {each.target for each in world.fenced} == {partner}


def test_confirmation_applies_only_to_the_partner() -> None:
    world = two_with_vip(with_switch=False)
    survivor, _ = _lose_follower_as_leader_evicts_itself(world)
    world.run(5.0)
    session = world.state(survivor).member(survivor).session
    own = Released(node=survivor, session=session, proof=Proof.CONFIRMED)

    assert isinstance(world.request(survivor, own), Refused)
    assert len(world.machine(survivor).voters) == 2


@pytest.mark.parametrize("removes_itself", [False, True])
def test_uncommitted_removal_does_not_allow_takeover(removes_itself) -> None:
    """The other node lacks the entry, and may take over with both as members."""
    world = two_with_vip()
    leader = world.leader()
    removed = leader if removes_itself else other(leader)
    for name in (N1, N2):
        world.request(leader, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=name)))
    world.settle()

    power_off_and_cut(world, other(leader))
    world.submit(leader, RemoveMember(node=removed))
    world.run(20.0)

    assert _in_log(world, leader, removed) is None
    assert len(world.machine(leader).voters) == 2
    assert _shots(world) == []


def test_failed_fencing_commits_nothing() -> None:
    world = two_with_vip()
    (holder,) = world.holders()
    survivor = other(holder)
    index = world.state(survivor).index
    world.switch = lambda _: Answer(status=1, stderr="no route to host")

    power_off_and_cut(world, holder)
    world.run(30.0)

    assert world.holders() == []
    assert world.state(survivor).index <= index + 5, "nothing was committed"


def test_node_that_starts_alone_does_not_fence() -> None:
    world = two_with_vip()
    for name in (N1, N2):
        power_off(world, name)

    world.cut = {N2}
    world.start(N1)
    world.run(30.0)

    assert _shots(world) == []


def test_fenced_node_rejoins_as_voter() -> None:
    world = two_with_vip()
    (holder,) = world.holders()
    survivor = other(holder)
    power_off_and_cut(world, holder)
    world.until(lambda: world.holders() == [survivor], within=15.0)

    world.cut.clear()
    world.start(holder)
    world.run(5.0)

    member = world.state(holder).member(holder)
    assert member is not None
    assert member.state is MemberState.ONLINE
    assert world.state(holder) == world.state(survivor)
    assert world.machine(survivor)._driver.voters == (frozenset({1, 2}),)
    assert world.holders() == [survivor]


def test_fenced_node_does_not_take_over_with_its_stale_log() -> None:
    world = two_with_vip()
    (fenced,) = world.holders()
    survivor = other(fenced)
    power_off_and_cut(world, fenced)
    world.until(lambda: world.holders() == [survivor], within=15.0)
    assert isinstance(world.request(survivor, TOKEN), Accepted)
    shots = len(_shots(world))

    world.cut.clear()
    world.passes_log = False
    world.start(fenced)
    world.run(1.0)
    power_off_and_cut(world, survivor)
    world.passes_log = True
    world.run(20.0)

    assert len(_shots(world)) == shots
    assert world.holders() == []
    world.cut.clear()
    world.start(survivor)
    world.until(lambda: world.state(fenced) == world.state(survivor), within=10.0)
    assert TOKEN.digest in {each.digest for each in world.state(fenced).tokens}


def test_device_delay_decides_a_fencing_race() -> None:
    world = two_with_vip()
    (holder,) = world.holders()
    world.split = True
    slow = replace(SWITCH, params={**SWITCH.params, "pcmk_delay_base": f"{holder}:5s"})
    plain = one_vip()
    world.split = False
    world.configure(N1, Configuration(resources=(*plain.resources, slow)))
    world.settle()

    world.split = True
    world.until(lambda: bool(_shots(world)), within=15.0)
    world.run(8.0)

    assert _shots(world) == [other(holder)]
    assert world.holders() == [holder]
    (fencing,) = world.state(holder).fencings
    assert fencing.state is FencingState.SUCCEEDED


def test_priority_delay_decides_a_fencing_race() -> None:
    world = two_with_vip()
    plain = one_vip()
    properties = Properties(priority_fencing_delay=5.0)
    (vip,) = plain.resources
    assert isinstance(vip, Primitive)
    vip = replace(vip, meta=replace(vip.meta, priority=1))
    world.configure(N1, Configuration(resources=(vip, SWITCH), properties=properties))
    world.settle()
    if world.holders() == [N1]:  # The first by name would live anyhow.
        world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
        world.until(lambda: world.holders() == [N2])

    world.split = True
    world.until(lambda: bool(_shots(world)), within=15.0)
    world.run(8.0)

    assert _shots(world) == [N1]
    assert world.holders() == [N2]


def test_removed_node_has_no_partner() -> None:
    world = two_with_vip()
    world.join(N3, through=N1)
    world.run(3.0)
    hold = Hold(kind=HoldKind.STANDBY, node=N3, since_wall=WALL)
    assert isinstance(world.request(N1, SetHold(hold=hold)), Accepted)
    world.settle()
    assert isinstance(world.request(N1, RemoveMember(node=N3)), Accepted)
    removed = world.machine(N3)
    world.until(lambda: len(removed.voters) == 2)

    world.split = True
    world.run(5.0)

    assert removed.facts(world.now).takeover is None
    assert len(removed.voters) == 2


def test_own_pause_without_a_leader_begins_no_takeover():
    world = two_with_vip(release=Release.FENCE)
    world.run(3.0)
    name = other(world.leader())
    machine = world.machine(name)
    machine._driver._raft._replica.leader = 0  # As during a leadership transfer.
    assert not machine.hears_leader(world.now)

    world.now += 5.0  # Its timer fires before it has read its sockets.
    machine.handle(Tick(), world.now, WALL + world.now)

    assert not machine._pair._takeover.is_active
