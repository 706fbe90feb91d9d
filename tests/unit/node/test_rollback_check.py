"""A disk that was put back to an earlier day is noticed before it does harm."""

from copy import copy
from dataclasses import replace

import pytest

from clusterd.membership.heartbeat import Saved
from clusterd.model.names import NodeName
from clusterd.node.effects import Effect, SendRaft, Stop
from clusterd.node.inputs import RaftReceived
from clusterd.raft.entry import HardState
from clusterd.raft.message import Message, MessageKind
from clusterd.state.command import IssueToken
from clusterd.state.reply import Accepted
from tests.unit.node.harness import N1, N2, N3, WALL, Disk, World, three

N4 = NodeName("n4")
THEN = Saved(raft_id=3, term=4, vote=1, last_term=4, last_index=20)


def go_on(world: World, times: int = 3) -> None:
    """Let some changes be committed."""
    for number in range(times):
        token = IssueToken(digest=f"{world.now}{number}", expires_wall=WALL, wall=WALL)
        assert isinstance(world.request(N1, token), Accepted)


def test_a_node_restored_from_a_backup_ends_without_a_vote() -> None:
    """What it has forgotten was counted on; the cure is in the reason."""
    world = three()
    backup = copy(world.computers[N3].disk)
    go_on(world)
    world.run(1.0)
    world.kill(N3)
    world.computers[N3].disk = backup
    world.sent.clear()

    world.start(N3)
    world.run(1.0)

    (stop, *_) = world.computers[N3].stops
    assert "restored from a backup?" in stop.reason
    assert "clusterctl cluster join TOKEN" in stop.reason
    assert not stop.restart
    assert not [e for n, e in world.sent if n == N3 and isinstance(e, SendRaft)]


def test_a_disk_from_before_the_others_joined_ends_at_their_first_word() -> None:
    """It knows nobody to ask, but gave no number to who speaks."""
    world = World()
    world.bootstrap(N1)
    world.run(1.0)
    backup = copy(world.computers[N1].disk)
    world.join(N2, through=N1)
    world.join(N3, through=N1)
    world.run(2.0)
    world.kill(N1)
    world.computers[N1].disk = backup

    world.start(N1)
    world.run(0.5)

    (stop, *_) = world.computers[N1].stops
    assert "one that joined later was heard" in stop.reason
    assert not stop.restart


def test_a_disk_from_before_it_was_filled_ends_without_a_vote() -> None:
    """It has saved entries, and perhaps voted, under the number that it still has."""
    world = three()
    world.kill(N3)
    world.computers[N3].disk = Disk()
    world.start(N3)

    def says(kind: MessageKind) -> list[Effect]:
        told = Message(
            kind=kind, sender=1, to=3, term=9, commit=4, index=20, log_term=8
        )
        return world.machine(N3).handle(
            RaftReceived(sender=N1, message=told), world.now, WALL
        )

    assert not [each for each in says(MessageKind.VOTE) if isinstance(each, SendRaft)]
    (stop,) = (e for e in says(MessageKind.HEARTBEAT) if isinstance(e, Stop))
    assert "but had entry 4 before" in stop.reason


def test_who_is_killed_while_it_joins_joins_all_the_same() -> None:
    """It knows nobody whom it could ask, and nothing that it could have forgotten."""
    world = three()
    world.cut.add(N4)
    world.join(N4, through=N1)
    world.kill(N4)
    world.computers[N4].disk = Disk(hard_state=HardState(term=1, vote=0, commit=0))

    world.cut.clear()
    world.start(N4)
    world.run(3.0)

    assert world.machine(N4).is_log_verified
    assert world.state(N4).index == world.state(N1).index


def test_a_node_that_starts_again_takes_part_as_soon_as_one_has_answered() -> None:
    """Of three: with it they are a majority."""
    world = three()
    world.cut.add(N2)
    go_on(world)
    world.kill(N3)

    world.start(N3)
    world.run(1.0)

    go_on(world)
    assert world.computers[N3].stops == []


def test_a_node_that_hears_nobody_elects_nobody() -> None:
    """It cannot know yet what it has promised."""
    world = three()
    world.kill(N3)
    world.split = True
    world.sent.clear()

    world.start(N3)
    world.run(5.0)

    assert not [e for n, e in world.sent if n == N3 and isinstance(e, SendRaft)]


def test_when_all_have_begun_anew_they_go_on() -> None:
    """After a power cut nobody remembers anything, and the disks are all there is."""
    world = three()
    go_on(world)
    for name in (N1, N2, N3):
        world.kill(name)
    for name in (N1, N2, N3):
        world.start(name)

    go_on(world)


@pytest.mark.parametrize(
    "now",
    [
        replace(THEN, last_index=19),
        replace(THEN, last_term=3, last_index=30),
        replace(THEN, term=3),
        replace(THEN, vote=0),
        replace(THEN, vote=2),
    ],
)
def test_a_vote_or_an_entry_less_is_older(now: Saved) -> None:
    """Each alone is enough to do harm."""
    assert now.is_older_than(THEN)


@pytest.mark.parametrize(
    "now",
    [
        THEN,
        replace(THEN, term=5, vote=0),
        replace(THEN, last_term=5, last_index=18),
        replace(THEN, term=5, last_term=2, last_index=18),
        replace(THEN, raft_id=7, term=1, last_index=1),
    ],
)
def test_what_replaces_is_not_older(now: Saved) -> None:
    """Entries of a later term cut the log; a new member begins a new one."""
    assert not now.is_older_than(THEN)


def test_what_a_new_leader_replaces_may_be_older_than_before() -> None:
    """It cuts what was never committed, then sends its own log piece by piece.

    A node that lost its power just then would never have come back.
    """
    cut = replace(THEN, term=6, vote=0, last_term=4, last_index=20)

    now = replace(cut, last_term=3, last_index=19)

    assert not now.is_older_than(cut)
