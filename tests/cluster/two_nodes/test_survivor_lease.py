"""Two voters: the survivor's lease, the suspended vote, and what `status` shows."""

from dataclasses import replace

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.fencing import FenceAction
from clusterd.model.membership import MemberState, Proof
from clusterd.node.effects import KillFenceAgent
from clusterd.node.inputs import LinkReceived
from clusterd.policy.decide import decide
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.explain.hypothetical import apply_events
from clusterd.state.command import Audit, Evict, Release, SetVote, StartFencing
from clusterd.state.formats import FORMAT_3
from clusterd.state.reply import Accepted, Refused
from tests.cluster.harness import N1, N2, N3, WALL
from tests.cluster.pairs import (
    PREFERS,
    VIP,
    has_lease,
    keeps_lease,
    other,
    pair,
    power_off,
    problems,
    shut_down,
    status,
)

pytestmark = pytest.mark.variation_except_first

PLAIN = VIP % ""
FENCED = """
resources:
  vip: {agent: test:Echo, meta: {release: process}}
  power1: {agent: "fence:fence_x", params: {pcmk_host_list: n1}}
  power2: {agent: "fence:fence_x", params: {pcmk_host_list: n2}}
constraints:
  location:
    - {resource: power1, avoids: n1, score: mandatory}
    - {resource: power2, avoids: n2, score: mandatory}
    - {resource: vip, prefers: n1}
"""
EITHER = pytest.mark.parametrize("holder", [N1, N2])


@EITHER
def test_loss_of_the_idle_node_interrupts_nothing(holder):
    world = pair(PLAIN + PREFERS % holder)
    power_off(world, other(holder))
    assert keeps_lease(world, holder, 60.0)
    assert "recovery-paused" in problems(world, holder)
    world.start(other(holder))
    assert keeps_lease(world, holder, 10.0)
    assert world.holders() == [holder]
    assert len(world.computers[holder].runs_of("start")) == 1


def test_survivor_keeps_its_lease_through_a_daemon_restart():
    world = pair(PLAIN + PREFERS % N1)
    power_off(world, N2)
    world.run(10.0)
    world.kill(N1)
    world.start(N1)
    world.run(0.3)
    assert keeps_lease(world, N1, 20.0)


def test_node_that_boots_alone_has_no_lease():
    world = pair(PLAIN + PREFERS % N1)
    power_off(world, N1)
    power_off(world, N2)
    world.start(N1)
    world.run(20.0)
    assert not has_lease(world, N1)
    problem = problems(world, N1)["no-quorum"]
    assert "has not seen a Raft leader" in problem["cause"]
    assert problem["next"].endswith("confirm-off n2 --override quorum")


@pytest.mark.parametrize(
    "text",
    [
        VIP % ", on-doubt: stop",
        PLAIN + "defaults: {on-doubt: stop}\n",
        PLAIN + "cluster: {properties: {no-quorum-policy: stop}}\n",
        PLAIN + "cluster: {properties: {no-quorum-policy: fence}}\n",
    ],
)
def test_lease_ends_if_the_operator_asks_for_that(text):
    world = pair(text + PREFERS % N1)
    power_off(world, N2)
    world.run(3.1)
    assert not has_lease(world, N1)


def test_lease_ends_until_the_upgrade_is_finalized():
    world = pair(PLAIN + PREFERS % N1, log_format=FORMAT_3)
    power_off(world, N2)
    world.run(3.1)
    assert not has_lease(world, N1)


def _drop_heartbeats_of(world, name):
    def passes(sender, to, event):
        if not isinstance(event, LinkReceived):
            return True
        return not (
            (sender == name and isinstance(event.message, Renew))
            or (to == name and isinstance(event.message, RenewAck))
        )

    world.passes = passes


def _assert_lease_ends_before_the_takeover(world, holder):
    world.until(lambda: other(holder) in world.holders() or N3 in world.holders(), 30.0)
    assert max(each.until for each in world.computers[holder].leases) < world.now


def test_committed_eviction_ends_a_lease_that_was_renewed_alone():
    world = pair(PLAIN + PREFERS % N2)
    _drop_heartbeats_of(world, N2)
    world.run(10.0)
    assert has_lease(world, N2)
    session = world.state(N1).member(N2).session
    world.request(N1, Evict(node=N2, session=session, reason="test", wall=WALL))
    world.run(20.0)
    assert not has_lease(world, N2)
    assert N1 not in world.holders(), "n2 has not reported its last renewal"


def test_wait_counts_from_the_voter_change_that_ends_the_pair():
    world = pair(PLAIN + PREFERS % N2)
    _drop_heartbeats_of(world, N2)
    world.run(10.0)
    world.machine(N1)._proposer.submit_report(
        SetVote(node=N2, has_vote=False), world.now
    )
    world.until(lambda: len(world.machine(N1).voters) == 1)
    world.cut.add(N2)
    session = world.state(N1).member(N2).session
    world.request(N1, Evict(node=N2, session=session, reason="test", wall=WALL))
    _assert_lease_ends_before_the_takeover(world, N2)


def test_third_voter_ends_the_renewal_without_a_majority():
    world = pair(PLAIN + PREFERS % N2)
    world.join(N3, through=N1)
    world.until(lambda: len(world.machine(N2).voters) == 3)
    world.cut.add(N2)
    _assert_lease_ends_before_the_takeover(world, N2)


@pytest.mark.parametrize("leaver", [N1, N2])
def test_clean_stop_suspends_the_vote_until_the_node_returns(leaver):
    world = pair(FENCED.replace("prefers: n1", f"prefers: {other(leaver)}"))
    shut_down(world, leaver)
    power_off(world, leaver)
    assert keeps_lease(world, other(leaver), 30.0)
    assert isinstance(
        world.request(other(leaver), Audit(action="x", node=N1)), Accepted
    )
    document = status(world, other(leaver))
    assert (document["health"], document["quorum"]["expected"]) == ("DEGRADED", 1)
    assert not [e for e in world.fenced if e.instruction.action is FenceAction.OFF]
    world.start(leaver)
    world.until(lambda: len(world.machine(leaver).voters) == 2)
    assert not world.state(leaver).member(leaver).is_vote_suspended


def test_second_node_to_stop_keeps_its_vote_and_starts_alone():
    world = pair(PLAIN)
    for name in (N1, N2):
        shut_down(world, name)
        power_off(world, name)
    world.start(N2)
    world.until(lambda: world.holders() == [N2], 15.0)


def test_vote_that_an_operator_removes_does_not_return():
    world = pair(PLAIN + PREFERS % N1)
    shut_down(world, N2)
    world.request(N1, SetVote(node=N2, has_vote=False))
    world.start(N2)
    world.run(15.0)
    assert world.state(N1).member(N2).state is MemberState.ONLINE
    assert len(world.machine(N1).voters) == 1


def test_node_without_a_vote_refuses_to_take_over():
    world = pair(PLAIN + PREFERS % N1)
    shut_down(world, N2)
    power_off(world, N1)
    world.start(N2)
    world.run(15.0)
    reply = world.request(N2, Release(node=N1, session=1, proof=Proof.CONFIRMED))
    assert isinstance(reply, Refused)
    assert "has no vote" in reply.text


def test_only_voter_is_not_fenced_until_its_peer_votes_again():
    world = pair(FENCED.replace("release: process", "release: fence"))
    shut_down(world, N2)
    world.computers[N1].is_guard_frozen = True
    world.release(N1, world.state(N1).member(N1).session, asked=0.0)
    world.passes_log = False
    world.start(N2)
    world.run(60.0)
    assert world.state(N1).member(N1).state is MemberState.LOST
    assert not world.state(N1).fencings
    world.passes_log = True
    world.until(lambda: any(each.target == N1 for each in world.fenced), 60.0)


def test_fence_agents_are_killed_when_contact_returns():
    world, killed = pair(FENCED), set()
    world.switch = lambda _: None
    world.on_effect = lambda _, e: isinstance(e, KillFenceAgent) and killed.add(e.run)
    world.split = True
    world.until(lambda: {each.target for each in world.fenced} == {N1, N2})
    world.split = False
    world.run(2 * world.timing.heartbeat)
    assert killed == {each.run for each in world.fenced if each.target}


def test_survivor_shows_its_fencing_and_accepts_the_command_that_it_suggests():
    world = pair(FENCED)
    world.switch = lambda _: Answer(status=1, stderr="BMC does not answer")
    power_off(world, N1)
    world.until(lambda: "fencing-failed" in problems(world, N2), 90.0)
    assert "BMC does not answer" in problems(world, N2)["fencing-failed"]["cause"]
    world.run(1.5)
    assert [each["kind"] for each in status(world, N2)["waits"]] == ["fencing"]
    world.switch = world.cut_power
    fence = StartFencing(target=N1, action=FenceAction.REBOOT, reason="test", wall=WALL)
    assert isinstance(world.request(N2, replace(fence, by_operator=True)), Accepted)
    world.until(lambda: world.holders() == [N2], 2.0)
    world.run(1.0)
    document = status(world, N2)
    assert (document["health"], document["quorum"]["expected"]) == ("DEGRADED", 1)


@pytest.mark.parametrize(
    ("settings", "change", "node", "expected"),
    [
        ("", NodeChange.FAIL, N2, []),
        ("", NodeChange.FAIL, N1, []),
        ("", NodeChange.DOWN, N1, ["start n2"]),
        ("defaults: {on-doubt: stop}", NodeChange.FAIL, N2, ["stop n1"]),
        ("cluster: {properties: {tiebreaker: /mnt}}", NodeChange.FAIL, N2, []),
        (
            "cluster: {properties: {tiebreaker: /mnt}}",
            NodeChange.FAIL,
            N1,
            ["start n2"],
        ),
        ("defaults: {on-doubt: start}", NodeChange.FAIL, N1, ["start n2"]),
    ],
)
def test_simulation_predicts_what_the_survivor_does(settings, change, node, expected):
    world = pair(PLAIN + PREFERS % N1 + settings)
    view = world.state(N1).view(has_quorum=True, now_wall=WALL)
    _, cib = apply_events(view, [NodeEvent(change=change, node=node)])
    actions = decide(cib, WALL).world.actions
    done = {
        f"{each.task} {each.node.name}"
        for each in actions
        if each.task in ("start", "stop") and each.node and each.node.name != node
        if not each.optional and each.runnable
    }
    assert sorted(done) == expected


def test_earlier_fencings_do_not_delay_the_node_that_should_win_the_race():
    world = pair(FENCED)

    for _ in range(5):
        world.fenced.clear()
        power_off(world, N2)
        world.until(
            lambda: FenceAction.OFF in [e.instruction.action for e in world.fenced], 5.0
        )
        world.run(3.0)
        world.start(N2)
        world.run(10.0)
        assert world.state(N1).member(N2).state is MemberState.ONLINE
