"""A rolled-back Raft log is detected before the node can vote."""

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
from tests.cluster.harness import N1, N2, N3, WALL, Disk, World, three

pytestmark = pytest.mark.variation_except_first

N4 = NodeName("n4")
THEN = Saved(raft_id=3, term=4, vote=1, last_term=4, last_index=20)


def go_on(world: World, times: int = 3) -> None:
    """Commit some changes."""
    for number in range(times):
        token = IssueToken(digest=f"{world.now}{number}", expires_wall=WALL, wall=WALL)
        assert isinstance(world.request(N1, token), Accepted)


def test_restored_node_stops_without_sending_raft_messages() -> None:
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


def test_log_from_a_single_node_cluster_stops_on_hearing_a_member() -> None:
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
    assert "another member of the cluster has contacted it" in stop.reason
    assert not stop.restart


def test_emptied_log_does_not_vote_and_stops_on_a_heartbeat() -> None:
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
    assert "had already acknowledged entry 4" in stop.reason


def test_node_killed_while_joining_still_joins() -> None:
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


def test_restarted_node_rejoins_once_a_majority_has_responded() -> None:
    world = three()
    world.cut.add(N2)
    go_on(world)
    world.kill(N3)

    world.start(N3)
    world.run(1.0)

    go_on(world)
    assert world.computers[N3].stops == []


def test_isolated_restarted_node_sends_no_raft_messages() -> None:
    world = three()
    world.kill(N3)
    world.split = True
    world.sent.clear()

    world.start(N3)
    world.run(5.0)

    assert not [e for n, e in world.sent if n == N3 and isinstance(e, SendRaft)]


def test_cluster_resumes_after_all_nodes_restart() -> None:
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
def test_lost_term_vote_or_entry_is_a_rollback(now: Saved) -> None:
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
def test_later_term_or_new_member_is_not_a_rollback(now: Saved) -> None:
    assert not now.is_older_than(THEN)


def test_truncation_by_a_new_leader_is_not_a_rollback() -> None:
    cut = replace(THEN, term=6, vote=0, last_term=4, last_index=20)

    now = replace(cut, last_term=3, last_index=19)

    assert not now.is_older_than(cut)
