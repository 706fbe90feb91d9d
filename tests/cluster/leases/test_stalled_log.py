"""A member whose heartbeats arrive, but which gets no log or no view."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Release
from clusterd.model.status import Move
from clusterd.node.facts import local_view
from clusterd.node.inputs import Input, RaftReceived, VoterReceived
from clusterd.node.remote.messages import View
from clusterd.raft.message import MessageKind
from clusterd.safety.timing import FAST, REMOTE
from clusterd.state.command import IssueToken, StartMove
from clusterd.state.documents import ProblemDocument, StatusDocument
from clusterd.views.status import status_document
from tests.cluster.harness import (
    N1,
    N2,
    N3,
    VIP,
    WALL,
    World,
    one_vip,
    three_with_vip,
)
from tests.cluster.remote.site import R1, Site, compute_clone, placed

pytestmark = pytest.mark.variation_except_first

BOUND = FAST.stall_timeout + FAST.loss
Filter = Callable[[NodeName, NodeName, Input], bool]


def _no_inbound(_sender: NodeName, to: NodeName, event: Input) -> bool:
    return not (to == N3 and isinstance(event, RaftReceived))


def _no_outbound(sender: NodeName, _to: NodeName, event: Input) -> bool:
    return not (sender == N3 and isinstance(event, RaftReceived))


def _only_small(_sender: NodeName, to: NodeName, event: Input) -> bool:
    return not (to == N3 and isinstance(event, RaftReceived) and event.message.entries)


def _on_n3(release: Release = Release.KERNEL) -> World:
    world = three_with_vip(release)
    world.request(N1, StartMove(move=Move(resource=VIP, node=N3, source=None)))
    world.run(2.0)
    assert (world.holders(), world.leader()) == ([N3], N1)

    def at_most_once() -> None:
        assert len(world.holders()) <= 1

    world.watch = at_most_once
    return world


def _member(world: World, name: NodeName = N3) -> Member:
    member = world.state(N2).member(name)
    assert member is not None
    return member


def _write(world: World) -> None:
    world.request(N1, IssueToken(digest=f"{world.now}", expires_wall=2 * WALL))


def _need_an_operation(world: World) -> None:
    """Add a resource, which must be probed on every node."""
    plain = one_vip()
    other = replace(plain.resources[0], name="other", params={"ip": "203.0.113.11"})
    world.configure(N1, replace(plain, resources=(*plain.resources, other)))


def _problems(world: World, node: NodeName) -> list[ProblemDocument]:
    return _status(world, node)["problems"]


def _status(world: World, node: NodeName) -> StatusDocument:
    machine = world.computers[node].machine
    assert machine is not None
    local = local_view(machine.facts(world.now), machine.state, machine.settings)
    local = replace(local, timing=world.timing.name, is_remote=node == R1)
    return status_document(machine.state, local, WALL)


@pytest.mark.parametrize("passes", [_no_inbound, _no_outbound, _only_small])
def test_member_without_log_is_evicted_for_an_operation_until_it_gets_the_log(
    passes: Filter,
) -> None:
    world = _on_n3()
    session = _member(world).session

    world.passes = passes
    _write(world)
    world.run(3 * BOUND)
    assert (world.holders(), _member(world).state) == ([N3], MemberState.ONLINE)
    assert _problems(world, N1)[0]["text"] == "node n3 is unable to run operations"

    _need_an_operation(world)
    world.until(lambda: _member(world).state is not MemberState.ONLINE, BOUND)
    world.until(lambda: world.holders() in ([N1], [N2]), 3.0)
    world.run(3 * BOUND)

    assert (_member(world).state, _member(world).session) == (
        MemberState.OFFLINE,
        session,
    )
    assert _member(world).reason.startswith("no Raft log replication for 10 s")
    assert not world.machine(N3).facts(world.now).lease_valid
    for node in (N1, N2):
        (problem,) = _problems(world, node)
        assert (problem["severity"], problem["text"]) == ("error", "node n3 is offline")
        assert problem["cause"] == "its heartbeats arrive, but it gets no Raft log"
    assert _problems(world, N3)[0]["text"].startswith("this node (n3) gets no Raft log")
    own = _status(world, N3)
    assert own["last_known"]
    assert own["coordinator"] is None
    assert N3 not in own["resources"][0]["nodes"]

    world.passes = lambda *_: True
    world.run(3.0)

    assert _member(world).session == session + 1
    assert [_problems(world, each) for each in (N1, N2, N3)] == [[], [], []]


def test_evicted_coordinator_without_log_shows_what_it_has_stopped() -> None:
    world = three_with_vip()
    assert (world.holders(), world.leader()) == ([N1], N1)

    world.passes = lambda sender, to, event: (
        not (N1 in (sender, to) and isinstance(event, RaftReceived))
    )
    world.until(lambda: world.state(N2).coordinator != N1, 3 * BOUND)
    world.request(N2, StartMove(move=Move(resource=VIP, node=N2, source=N1)))
    world.until(lambda: world.holders() == [N2], 3 * BOUND)
    world.run(1.0)

    assert world.state(N1).coordinator == N1
    status = _status(world, N1)
    assert status["coordinator"] is None
    assert not any(each["coordinator"] for each in status["nodes"])
    assert status["resources"][0]["nodes"] == []


def test_member_whose_disk_hangs_is_reported_and_evicted_only_for_a_failure() -> None:
    world = _on_n3()

    world.computers[N3].is_disk_stuck = True
    _write(world)
    world.run(3 * BOUND)
    assert world.holders() == [N3]
    for node in (N1, N2, N3):
        (slow,) = (e for e in _problems(world, node) if e["kind"] == "disk-slow")
        assert slow["nodes"] == [N3]

    world.computers[N3].active.clear()
    world.computers[N3].failing.add("start")  # It cannot be repaired in place.
    world.until(lambda: world.holders() in ([N1], [N2]), BOUND + 13.0)


def test_member_that_only_a_witness_hears_is_evicted_only_for_a_failure() -> None:
    world = World()
    world.bootstrap(N1)
    world.run(2.0)
    world.join(N2, through=N1, is_witness=True)
    world.join(N3, through=N1)
    world.run(2.0)
    world.configure(N1, one_vip())
    world.settle()
    world.request(N1, StartMove(move=Move(resource=VIP, node=N3, source=None)))
    world.run(2.0)

    world.passes = lambda sender, to, _: {sender, to} != {N1, N3}
    world.run(3 * BOUND)
    assert world.holders() == [N3]
    texts = [each["text"] for each in _problems(world, N2)]
    assert "the link between n1 and n3 is down" in texts

    world.computers[N3].active.clear()
    world.computers[N3].failing.add("start")  # It cannot be repaired in place.
    world.until(lambda: world.holders() == [N1], BOUND + 13.0)


@pytest.mark.parametrize("passes", [_no_inbound, _only_small])
def test_member_without_log_is_evicted_when_the_voters_change(passes: Filter) -> None:
    """It would count a majority of the former voters for its lease."""
    world = _on_n3()
    world.passes = passes
    _write(world)
    world.run(2 * BOUND)
    assert (world.holders(), _member(world).state) == ([N3], MemberState.ONLINE)

    for name in ("n4", "n5"):
        world.join(NodeName(name), through=N1)
    world.until(lambda: world.machine(N1).voters != world.machine(N3).voters)
    assert not any(each.pending for each in world.state(N1).status.histories_on(N3))

    world.until(lambda: _member(world).state is not MemberState.ONLINE, BOUND)
    assert _member(world).reason.startswith("no Raft log replication")
    world.until(lambda: world.holders() not in ([], [N3]), 3.0)


def test_new_leader_does_not_readmit_a_member_without_log() -> None:
    world = _on_n3()
    world.join(NodeName("n4"), through=N1)
    world.run(2.0)
    world.passes = _only_small
    _need_an_operation(world)
    world.run(BOUND + 3.0)
    term = world.state(N2).term

    world.kill(N1)
    world.run(0.5)
    world.start(N1)
    world.run(BOUND)

    assert world.state(N2).term > term
    assert _member(world).state is MemberState.OFFLINE


def test_class_stop_of_a_member_that_never_learns_of_its_eviction_fails_over() -> None:
    """After a reboot it has no lease to lose, so it never reports a release."""
    world = _on_n3(Release.STOP)
    world.kill(N3)
    world.computers[N3].active.clear()
    world.computers[N3].boots += 1
    world.until(lambda: _member(world).state is MemberState.LOST)

    world.passes = _no_inbound
    world.start(N3)

    world.until(lambda: world.holders() in ([N1], [N2]), 60.0)


def test_member_that_is_far_behind_but_advances_stays_online() -> None:
    world = _on_n3()
    session = _member(world).session
    world.passes = _only_small
    delivered = world.state(N3).index

    for _ in range(12):
        for _ in range(3):
            _write(world)
        world.run(FAST.stall_timeout / 3)
        append = next(
            each.message
            for _, each in world.sent
            if each.to == N3
            and getattr(each.message, "kind", None) is MessageKind.APP
            and each.message.entries
            and each.message.index == delivered
        )
        one = replace(append, entries=append.entries[:1])
        world.feed(N3, RaftReceived(sender=N1, message=one))
        delivered += 1

    assert world.state(N1).index - world.state(N3).index > 20
    assert (_member(world).state, _member(world).session) == (
        MemberState.ONLINE,
        session,
    )


def test_pause_of_all_nodes_does_not_count_as_a_stall() -> None:
    world = _on_n3()

    world.now += 2 * BOUND
    world.run(3.0)

    assert not any("no Raft log" in note.text for _, _, note in world.notes)


def test_leader_with_a_broken_link_hands_over_instead_of_evicting() -> None:
    world = _on_n3()
    session = _member(world).session

    world.passes = lambda sender, to, _: {sender, to} != {N1, N3}
    world.run(BOUND)
    term = world.state(N2).term
    world.run(3 * BOUND)

    assert (world.leader(), world.state(N2).term) == (N2, term)
    assert (world.holders(), _member(world).session) == ([N3], session)
    assert world.state(N3).index == world.state(N2).index


def test_remote_member_without_views_is_evicted_until_it_gets_one() -> None:
    site = Site()
    session = site.member(R1).session

    site.passes = lambda _sender, _to, event: (
        not (isinstance(event, VoterReceived) and isinstance(event.message, View))
    )
    site.configure(N1, placed(compute_clone(), R1))
    bound = REMOTE.loss + REMOTE.stall_timeout + 3 * REMOTE.heartbeat
    site.until(lambda: not site.is_online(R1), bound)
    site.run(bound)

    assert (site.is_online(R1), site.member(R1).session) == (False, session)
    assert _problems(site, N2)[0]["cause"].endswith("it gets no current view")
    assert _problems(site, R1)[0]["text"].startswith("this node (r1) gets no current")

    site.passes = lambda *_: True
    site.until(lambda: site.actions(R1) == ["start"], bound)


def test_remote_member_stays_online_through_a_long_time_without_a_leader() -> None:
    site = Site()
    session = site.member(R1).session

    site.passes_log = False
    site.run(2 * REMOTE.stall_timeout)
    site.passes_log = True
    site.run(REMOTE.stall_timeout)

    assert (site.is_online(R1), site.member(R1).session) == (True, session)
