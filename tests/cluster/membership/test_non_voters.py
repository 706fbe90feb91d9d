"""Members without a vote run resources but do not count for quorum."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import LeadershipRequested
from clusterd.state.command import IssueToken, RemoveMember, SetHold, SetVote
from clusterd.state.reply import Accepted, Refused
from tests.cluster.harness import N1, N2, N3, WALL, World, one_vip, three

N4, N5 = NodeName("n4"), NodeName("n5")
TOKEN = IssueToken(digest="d", expires_wall=WALL + 1e6, wall=WALL)


def _vote(world: World, node: NodeName, *, wanted: bool) -> None:
    reply = world.request(
        world.leader(), SetVote(node=node, has_vote=wanted, wall=WALL)
    )
    assert isinstance(reply, Accepted), reply


def _electors(world: World) -> list[NodeName]:
    """Return whose votes count, as the leader has it."""
    (voters,) = world.machine(world.leader())._driver.voters
    members = world.state(world.leader()).members
    return sorted(each.name for each in members if each.raft_id in voters)


def _hold_empty(world: World, node: NodeName) -> None:
    hold = Hold(kind=HoldKind.STANDBY, node=node, since_wall=WALL)
    assert isinstance(world.request(world.leader(), SetHold(hold=hold)), Accepted)


def _three_and_two() -> World:
    """Five nodes, of which the last two have no vote."""
    world = three()
    for name in (N4, N5):
        world.join(name, through=N1)
        world.run(2.0)
        _vote(world, name, wanted=False)
    world.run(2.0)
    return world


def test_non_voter_has_the_log_and_a_lease() -> None:
    world = _three_and_two()

    assert _electors(world) == [N1, N2, N3]
    assert world.state(N4) == world.state(N1)
    assert world.machine(N4).facts(world.now).lease_valid


def test_quorum_does_not_need_non_voters() -> None:
    world = _three_and_two()
    gone = {N4, N5, next(n for n in (N1, N2, N3) if n != world.leader())}

    for name in gone:
        world.kill(name)
    world.cut |= gone
    world.run(3.0)

    assert isinstance(world.request(world.leader(), TOKEN), Accepted)


def test_non_voters_do_not_make_a_quorum() -> None:
    world = _three_and_two()
    left = world.leader()
    gone = {N1, N2, N3} - {left}

    for name in gone:
        world.kill(name)
    world.cut |= gone
    world.run(5.0)

    assert not any(world.machine(n).facts(world.now).is_leader for n in (left, N4, N5))
    assert not world.machine(N4).facts(world.now).lease_valid


@pytest.mark.variation
def test_resource_fails_over_from_a_non_voter() -> None:
    world = _three_and_two()
    world.configure(N1, one_vip())
    world.settle()
    for name in (N1, N2, N3):
        _hold_empty(world, name)
    world.settle()
    (holder,) = world.holders()
    assert holder in (N4, N5)
    other = N4 if holder == N5 else N5

    world.kill(holder)
    world.cut.add(holder)
    world.release(holder, 1)
    world.until(lambda: world.holders() == [other], within=10.0)

    member = world.state(N1).member(holder)
    assert member is not None
    assert member.state is not MemberState.ONLINE


def test_coordinator_that_loses_its_vote_transfers_leadership() -> None:
    world = three()
    before = world.leader()

    _vote(world, before, wanted=False)
    world.run(3.0)

    assert world.leader() != before
    assert before not in _electors(world)
    _vote(world, before, wanted=True)
    world.run(3.0)
    assert _electors(world) == [N1, N2, N3]


def test_last_vote_cannot_be_revoked() -> None:
    world = three()
    for name in (N2, N3):
        _vote(world, name, wanted=False)
    world.run(2.0)

    reply = world.request(N1, SetVote(node=N1, has_vote=False, wall=WALL))

    assert isinstance(reply, Refused)
    assert "0 of 0 voters" in reply.text


@pytest.mark.parametrize("is_back", [False, True])
def test_non_voter_stops_only_if_its_log_was_rolled_back(*, is_back: bool) -> None:
    world = _three_and_two()
    old = world.computers[N4].disk.restored()
    assert isinstance(world.request(N1, TOKEN), Accepted)
    world.run(1.0)
    world.kill(N4)
    if is_back:
        disk = world.computers[N4].disk
        disk.hard_state, disk.snapshot = old.hard_state, old.snapshot
        disk.entries = old.entries
    world.start(N4)
    world.run(1.0)

    assert bool(world.computers[N4].stops) is is_back


def test_removed_coordinator_transfers_leadership_before_it_is_dropped() -> None:
    world = three()
    leaver = world.leader()
    leaving = world.machine(leaver)._driver
    own = world.machine(leaver).settings.raft_id

    world.submit(leaver, RemoveMember(node=leaver, wall=WALL))
    world.until(lambda: not leaving.is_leader)

    assert own in leaving.member_ids
    world.until(lambda: own not in world.machine(world.leader())._driver.member_ids)


def test_unreachable_removed_voter_is_dropped_first() -> None:
    world = three()
    world.feed(N1, LeadershipRequested())
    world.run(2.0)
    world.kill(N3)
    world.cut.add(N3)
    world.run(10.0)

    for name in (N3, N2):
        world.submit(N1, RemoveMember(node=name, wall=WALL))
    world.run(5.0)

    assert _electors(world) == [N1]
