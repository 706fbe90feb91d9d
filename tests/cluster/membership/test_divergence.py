"""Members whose committed logs have diverged: the report and the way out."""

from dataclasses import replace

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.membership.heartbeat import Renew
from clusterd.model.fencing import FenceAction
from clusterd.model.lineage import TAKEOVERS_KEPT
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.node.effects import SendLink
from clusterd.node.inputs import LinkReceived, RaftReceived, RecoveryRequested
from clusterd.state.command import Audit, Configure, RemoveMember, SetHold
from clusterd.state.formats import FORMAT_3
from clusterd.state.reply import Accepted, Refused
from clusterd.views.health import status_check
from tests.cluster.configured import status_of
from tests.cluster.harness import N1, N2, N3, WALL, World, one_vip, three_with_vip
from tests.cluster.pairs import (
    TOKEN,
    confirmed_off,
    other,
    power_off_and_cut,
    two_with_vip,
)

pytestmark = pytest.mark.variation_except_first

PAIR = (N1, N2)
CHANGE = Configure(text="", configuration=one_vip(), wall=WALL)


def _partition(world: World) -> None:
    world.split = True
    world.run(3.0)


def _confirm(world: World, name: NodeName) -> None:
    assert isinstance(world.request(name, confirmed_off(world, other(name))), Accepted)


def _recover(world: World, name: NodeName) -> None:
    ticket = 1000 + len(world.answers)
    world.feed(name, RecoveryRequested(correlation_id=ticket, author="ann"))
    assert isinstance(world.answers[ticket], Accepted)


def _confirm_on_both(world: World) -> World:
    _partition(world)
    for name in PAIR:
        _confirm(world, name)
    world.until(lambda: world.holders() == [N1, N2])
    return world


def _confirmed() -> World:
    return _confirm_on_both(two_with_vip(with_switch=False))


def _lying_agent() -> World:
    world = two_with_vip()
    world.switch = lambda call: Answer(
        status=2 if call.instruction.action is FenceAction.STATUS else 0
    )
    world.split = True
    world.until(lambda: all(len(world.machine(e).voters) == 1 for e in PAIR), 30.0)
    world.until(lambda: world.holders() == [N1, N2])
    return world


def _take_over_and_return(world: World, survivor: NodeName) -> None:
    lost = other(survivor)
    power_off_and_cut(world, lost)
    world.run(3.0)
    _confirm(world, survivor)
    world.until(lambda: world.holders() == [survivor])
    world.cut.clear()
    world.start(lost)
    world.run(5.0)
    assert world.state(lost) == world.state(survivor)
    assert world.machine(survivor).voters == {1, 2}


def _after_earlier_takeovers() -> World:
    world = two_with_vip(with_switch=False)
    for _ in range(TAKEOVERS_KEPT + 1):
        _take_over_and_return(world, N1)
    return _confirm_on_both(world)


def _restarted_with_a_longer_log() -> World:
    """N1 has the higher term, and a snapshot beyond the end of N2's log."""
    world = _confirmed()
    computer = world.computers[N1]
    computer.settings = replace(computer.settings, snapshot_every=5, tail_kept=1)
    for _ in range(2):
        world.kill(N1)
        world.start(N1)
        world.run(3.0)
    for _ in range(30):
        world.request(N1, Audit(action="test", node=N1, author="ann", wall=WALL))
    assert computer.disk.snapshot.index > world.state(N2).index
    assert world.machine(N1).saved.term > world.machine(N2).saved.term
    return world


def _kinds(world: World, name: NodeName) -> list[str]:
    return [each["kind"] for each in status_of(world, name)["problems"]]


def _alarms(world: World) -> list[NodeName]:
    return sorted(name for _, name, note in world.notes if note.name == "split-brain")


def _drop_raft_of_removed_members(world: World) -> None:
    """As `net.authorization` does on N1."""

    def passes(sender, to, event) -> bool:
        if to != N1 or not isinstance(event, RaftReceived):
            return True
        return world.state(N1).member(sender) is not None

    world.passes = passes


@pytest.mark.parametrize(
    "diverge",
    [_confirmed, _lying_agent, _after_earlier_takeovers, _restarted_with_a_longer_log],
)
def test_both_nodes_fail_on_contact_and_keep_their_logs_and_resources(diverge) -> None:
    world = diverge()
    world.run(2.0)
    before = {name: world.state(name) for name in PAIR}
    calls = len(world.fenced)

    world.split = False
    world.run(10.0)

    assert world.holders() == [N1, N2]
    assert _alarms(world) == [N1, N2]
    assert len(world.fenced) == calls
    for name in PAIR:
        assert world.state(name) == before[name]
        status = status_of(world, name)
        assert status["health"] == "FAILED"
        assert status["quorum"]["reachable"] == [name]
        first, *others = status["problems"]
        assert first["kind"] == "split-brain"
        assert other(name) in first["text"]
        assert not [each for each in others if each["what"].startswith("node")]
        check = status_check(status)
        assert check["verdict"] == "error"
        assert "cluster leave --override quorum" in check["next"]


def test_raft_messages_that_arrive_before_any_heartbeat_overwrite_nothing() -> None:
    world = _restarted_with_a_longer_log()
    before = world.state(N2)

    world.passes = lambda _sender, _to, event: not isinstance(event, LinkReceived)
    world.split = False
    world.run(10.0)

    assert world.state(N2).takeovers == before.takeovers
    assert world.machine(N2).facts(world.now).is_leader


def test_contact_in_one_direction_is_reported_by_the_node_that_hears() -> None:
    world = _confirmed()

    world.passes = lambda sender, _to, _event: sender == N1
    world.split = False
    world.run(2.0)

    assert _alarms(world) == [N2]


def test_report_outlasts_silence_and_returns_after_a_restart() -> None:
    world = _confirmed()
    world.split = False
    world.run(1.0)

    world.kill(N2)
    world.run(30.0)
    assert _kinds(world, N1)[0] == "split-brain"
    world.start(N2)
    world.run(3.0)

    assert _kinds(world, N2)[0] == "split-brain"
    assert not world.computers[N2].stops


@pytest.mark.parametrize("kept", PAIR)
def test_changes_are_refused_until_one_side_has_left_and_is_removed(kept) -> None:
    world, peer = _lying_agent(), other(kept)
    world.split = False
    world.run(1.0)
    for name in PAIR:
        for command in (CHANGE, TOKEN):
            refused = world.request(name, command)
            assert isinstance(refused, Refused)
            assert "split brain" in refused.text

    standby = SetHold(hold=Hold(kind=HoldKind.STANDBY, node=peer))
    assert isinstance(world.request(peer, standby), Accepted)
    world.until(lambda: world.holders() == [kept])
    world.kill(peer)
    assert isinstance(world.request(kept, RemoveMember(node=peer)), Accepted)
    world.join(N3, through=kept)
    world.run(5.0)

    assert world.holders() == [kept]
    assert world.state(N3) == world.state(kept)
    assert [status_of(world, name)["health"] for name in (kept, N3)] == ["OK", "OK"]
    assert isinstance(world.request(N3, CHANGE), Accepted)


def test_removing_a_peer_that_still_runs_does_not_end_the_report() -> None:
    world = _confirmed()
    world.split = False
    world.run(1.0)

    assert isinstance(world.request(N1, RemoveMember(node=N2)), Accepted)
    world.run(5.0)

    assert [_kinds(world, name)[0] for name in PAIR] == ["split-brain"] * 2


@pytest.mark.parametrize("recoveries", [1, TAKEOVERS_KEPT + 2])
def test_takeover_on_one_side_and_recoveries_on_the_other(recoveries) -> None:
    world = two_with_vip(with_switch=False)
    _drop_raft_of_removed_members(world)
    _partition(world)
    _confirm(world, N2)
    _recover(world, N1)
    for number in range(1, recoveries):
        world.split, world.cut, extra = False, {N2}, NodeName(f"extra{number}")
        world.run(2.0)
        world.join(extra, through=N1)
        world.run(3.0)
        world.kill(extra)
        world.run(5.0)
        _recover(world, N1)
    world.run(2.0)

    world.split, world.cut = False, set()
    world.run(2.0)

    assert _alarms(world) == [N1, N2]


def test_recovered_node_and_a_living_majority_all_fail() -> None:
    world = three_with_vip()
    _drop_raft_of_removed_members(world)
    world.cut = {N1}
    world.run(5.0)
    _recover(world, N1)
    world.run(3.0)

    world.cut.clear()
    world.run(3.0)

    assert [_kinds(world, e)[0] for e in (N1, N2, N3)] == ["split-brain"] * 3
    for name in (N2, N3):
        world.kill(name)
    world.run(3.0)
    assert "split-brain" not in _kinds(world, N1)


def test_single_member_that_returns_after_a_recovery_is_no_split_brain() -> None:
    world = three_with_vip()
    _drop_raft_of_removed_members(world)
    for name in (N2, N3):
        power_off_and_cut(world, name)
    world.run(5.0)
    _recover(world, N1)

    world.cut.clear()
    world.start(N2)
    world.run(10.0)

    assert _alarms(world) == []


def test_alternating_takeovers_are_no_split_brain() -> None:
    world = two_with_vip(with_switch=False)

    for survivor in (N1, N2, N2, N1, N2):
        _take_over_and_return(world, survivor)

    assert _alarms(world) == []
    assert len(world.state(N1).takeovers) == TAKEOVERS_KEPT


def test_unfinished_takeover_beside_a_finished_one_is_no_split_brain() -> None:
    world = two_with_vip()
    world.switch = lambda _: None
    _partition(world)
    world.until(lambda: {e.node for e in world.fenced} == set(PAIR), 15.0)
    _confirm(world, N1)
    world.run(1.0)

    world.split = False
    world.run(10.0)

    assert _alarms(world) == []
    assert world.state(N2) == world.state(N1)


def test_takeover_that_a_power_cut_undid_ends_the_report() -> None:
    world = two_with_vip(with_switch=False)
    _partition(world)
    disk = replace(world.computers[N2].disk)
    _confirm(world, N1)
    world.computers[N2].is_disk_stuck = True
    _confirm(world, N2)
    world.split = False
    world.run(1.0)
    assert _kinds(world, N1)[0] == "split-brain"

    world.kill(N2)
    world.computers[N2].disk, world.computers[N2].is_disk_stuck = disk, False
    world.start(N2)
    world.run(10.0)

    assert world.state(N2) == world.state(N1)
    assert _kinds(world, N1) == ["no-failover"]


def test_nothing_new_is_stored_or_sent_before_log_format_4() -> None:
    world = two_with_vip(with_switch=False, log_format=FORMAT_3)

    for survivor in PAIR:
        _take_over_and_return(world, survivor)

    assert world.state(N1).takeovers == ()
    for _, sent in world.sent:
        if not isinstance(sent, SendLink):
            assert sent.message.takeovers == ()
        elif isinstance(sent.message, Renew):
            assert sent.message.lineage is None
        else:
            assert not sent.message.has_diverged
