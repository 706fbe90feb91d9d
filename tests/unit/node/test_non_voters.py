"""Members without a vote: they run resources, and no majority needs them."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import LeadershipRequested
from clusterd.state.command import IssueToken, RemoveMember, SetHold, SetVote
from clusterd.state.reply import Accepted, Refused
from tests.unit.node.harness import N1, N2, N3, WALL, World, one_vip, three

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


def test_a_member_without_a_vote_is_online_and_follows() -> None:
    """It has the log and a lease; the electorate goes without it."""
    world = _three_and_two()

    assert _electors(world) == [N1, N2, N3]
    assert world.state(N4) == world.state(N1)
    assert world.machine(N4).facts(world.now).lease_valid


def test_no_majority_needs_them() -> None:
    """Three of five are gone, and two of three voters decide."""
    world = _three_and_two()
    gone = {N4, N5, next(n for n in (N1, N2, N3) if n != world.leader())}

    for name in gone:
        world.kill(name)
    world.cut |= gone
    world.run(3.0)

    assert isinstance(world.request(world.leader(), TOKEN), Accepted)


def test_nor_do_they_make_one() -> None:
    """Three of five are there, but only one of three voters."""
    world = _three_and_two()
    left = world.leader()
    gone = {N1, N2, N3} - {left}

    for name in gone:
        world.kill(name)
    world.cut |= gone
    world.run(5.0)

    assert not any(world.machine(n).facts(world.now).is_leader for n in (left, N4, N5))
    assert not world.machine(N4).facts(world.now).lease_valid


def test_what_runs_on_one_that_dies_starts_elsewhere() -> None:
    """Its lease is worth as much as that of any other."""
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


def test_a_coordinator_that_loses_its_vote_hands_over() -> None:
    """Who does not vote does not lead."""
    world = three()
    before = world.leader()

    _vote(world, before, wanted=False)
    world.run(3.0)

    assert world.leader() != before
    assert before not in _electors(world)
    _vote(world, before, wanted=True)
    world.run(3.0)
    assert _electors(world) == [N1, N2, N3]


def test_the_last_votes_stay() -> None:
    """With nobody left to decide, nobody could give a vote back."""
    world = three()
    for name in (N2, N3):
        _vote(world, name, wanted=False)
    world.run(2.0)

    reply = world.request(N1, SetVote(node=N1, has_vote=False, wall=WALL))

    assert isinstance(reply, Refused)
    assert "0 of 0 voters" in reply.text


@pytest.mark.parametrize("is_back", [False, True])
def test_it_has_forgotten_nothing_when_it_comes_back(*, is_back: bool) -> None:
    """One whose disk is of an earlier day would wait for ever for what it had."""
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


def test_a_coordinator_that_leaves_lets_another_one_dismiss_it() -> None:
    """Else the last ones left may never hear that they go on without it."""
    world = three()
    leaver = world.leader()
    leaving = world.machine(leaver)._driver
    own = world.machine(leaver).settings.raft_id

    world.submit(leaver, RemoveMember(node=leaver, wall=WALL))
    world.until(lambda: not leaving.is_leader)

    assert own in leaving.member_ids
    world.until(lambda: own not in world.machine(world.leader())._driver.member_ids)


def test_of_two_that_were_removed_the_silent_one_is_let_go_first() -> None:
    """Without the other one nobody could decide about it."""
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
