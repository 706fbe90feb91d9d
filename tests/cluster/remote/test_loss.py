"""Failure detection, lease waits and fencing of remote members."""

from dataclasses import replace

import pytest

from clusterd.membership.heartbeat import Refusal, Renew, RenewAck, Saved
from clusterd.membership.renewals import Identity
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.membership import MemberState, Proof
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Primitive, Release
from clusterd.node.effects import SendLink
from clusterd.node.inputs import RecoveryRequested, RemoteReceived
from clusterd.node.remote.voter_links import RENEWAL_SLOT, VoterLinks
from clusterd.safety.lease import lease_base
from clusterd.safety.timing import REMOTE
from clusterd.state.command import SetVote
from tests.cluster.harness import N1, N2, N3, one_vip
from tests.cluster.pairs import power_off
from tests.cluster.remote.site import (
    R1,
    R2,
    VOTERS,
    Site,
    compute_clone,
    placed,
    prefer,
)

pytestmark = pytest.mark.variation_except_first

SWITCH = Primitive(
    name=ResourceName("ipmi"),
    agent=AgentName("fence", "", "fence_x"),
    params={"pcmk_host_check": "none"},
)


def _vip_on(
    node: NodeName, *more: Primitive, release: Release = Release.KERNEL
) -> Configuration:
    (vip,) = one_vip(release).resources
    return Configuration(resources=(vip, *more), constraints=(prefer(vip, node),))


def _lease_end(site: Site) -> float:
    return max(each.until for each in site.computers[R1].leases if not each.asked)


def _started_elsewhere(site: Site) -> float:
    return site.until(lambda: bool(set(site.holders()) - {R1}), within=30.0)


def test_vip_of_an_isolated_remote_moves_after_the_remote_lease() -> None:
    site = Site((R1,), _vip_on(R1))
    assert site.holders() == [R1]
    cut_at = site.now
    site.cut.add(R1)

    lost_at = site.until(lambda: not site.is_online(R1), within=REMOTE.lease)
    moved_at = _started_elsewhere(site)

    assert lost_at - cut_at > REMOTE.loss - REMOTE.heartbeat
    assert _lease_end(site) + 1.25 < moved_at < _lease_end(site) + 2.5
    assert site.member(R1).proof is Proof.LEASE
    assert "vip" in site.computers[R1].leases[-1].exclusive


@pytest.mark.long
def test_remote_that_reaches_only_the_coordinator_is_evicted() -> None:
    site = Site()
    leader = site.leader()
    site.passes = lambda sender, to, _: sender != R1 or to == leader

    site.until(lambda: not site.is_online(R1), within=12.0)
    site.run(12.0)

    assert site.member(R1).state is MemberState.OFFLINE


def test_remote_that_reaches_all_but_the_coordinator_stays_online() -> None:
    site = Site()
    leader = site.leader()
    site.passes = lambda sender, to, _: {sender, to} != {R1, leader}

    site.run(20.0)

    assert site.member(R1).evicted_at == 0


def test_voters_that_were_away_give_remotes_time_to_reconnect() -> None:
    site = Site()
    site.split = True
    site.run(9.0)
    site.split, site.cut = False, {R1}

    site.until(lambda: site.machine(N1).facts(site.now).leader is not None)
    site.run(6.0)

    assert site.member(R1).evicted_at == 0


def test_heartbeats_of_voters_name_only_silent_remotes_and_only_sometimes() -> None:
    site = Site((R1, R2))
    site.kill(R2)
    site.run(9.0)
    site.sent.clear()

    site.run(2.0)

    sent = [
        e.message
        for s, e in site.sent
        if isinstance(e, SendLink) and (s, e.to) == (N2, N3)
    ]
    heard = [set(each.heard) for each in sent if isinstance(each, Renew)]
    assert not any(R1 in each for each in heard)
    assert 0 < sum(R2 in each for each in heard) <= len(heard) / 2


def test_lies_in_a_renewal_affect_no_other_node() -> None:
    site = Site((R1, R2))
    own = site.member(R1)
    lie = Renew(
        sender=R1,
        session=own.session,
        sequence=1,
        sent_at=0.0,
        boot=own.boot,
        raft_id=own.raft_id,
        heard=dict.fromkeys((*VOTERS, R2), 1e6),
        refusals=(Refusal(node=N2, session=1, index=0, ack_age=1e6),),
        saved=Saved(raft_id=2, term=99, vote=1, last_term=99, last_index=999),
        covers_remotes=True,
    )
    lies = [
        lie,
        replace(lie, sender=R2, forfeited=9),
        replace(lie, raft_id=2, forfeited=9),
        replace(lie, boot="\x1b[2J"),
        replace(lie, watchdog=float("nan")),
    ]
    before = site.state(N1)

    for _ in range(4):
        for voter in VOTERS:
            for each in lies:
                event = RemoteReceived(sender=R1, member_id=own.raft_id, message=each)
                site.feed(voter, event)
        site.run(0.3)

    assert site.state(N1) == before
    peer = site.machine(N1)._membership.peers.get(R1)
    assert (peer.heard, peer.refusals, peer.saved) == ({}, (), None)
    assert peer.remote_report is None


@pytest.mark.parametrize(
    ("named", "has_lease"),
    [
        (({1, 2, 3}, {1, 2, 3}), True),
        (({1, 2, 3}, {1, 3}), False),
        (({1, 4, 5}, {1, 4, 5}), False),
    ],
    ids=["agreed", "one-knows-of-a-change", "both-were-replaced"],
)
def test_lease_needs_a_majority_that_names_the_same_voters(
    named: tuple[set[int], set[int]], *, has_lease: bool
) -> None:
    links = VoterLinks(Identity(name=R1, raft_id=9, instance="", version=""), 2.0, 0.0)
    ids = {N1: 1, N2: 2, N3: 3}
    links.boot = "boot"
    links.set_view(ids, 1, 0.0)
    renew = links.tick(0.0)
    assert renew is not None

    for name, voters in zip((N2, N3), named, strict=True):
        ack = RenewAck(
            sender=name,
            session=1,
            sequence=renew.sequence,
            sent_at=renew.sent_at,
            granted=True,
            raft_id=ids[name],
            voters=(frozenset(voters),),
        )
        assert links.receive(name, ack, 0.0)

    acked = {ids[name]: at for name, at in links.acked.items()}
    assert (lease_base(links.voters, acked) is not None) is has_lease


def test_lease_from_former_voters_is_waited_for() -> None:
    site = Site((R1,), _vip_on(R1))
    site.passes = lambda sender, to, _: {sender, to} != {R1, N1}
    site.run(10.0)

    for voter in (N2, N3):
        site.request(N1, SetVote(node=voter, has_vote=False))
        site.cut.add(R1)
        site.run(0.5)

    assert site.machine(N1).voters == {1}
    assert _started_elsewhere(site) > _lease_end(site) + 1.25


def test_remote_is_fenced_by_a_full_member_and_only_if_it_holds_something() -> None:
    site = Site((R1, R2), _vip_on(R1, SWITCH, release=Release.FENCE))
    site.cut |= {R1, R2}

    _started_elsewhere(site)
    site.run(2.0)

    assert site.member(R1).proof is Proof.FENCED
    assert site.member(R2).proof is Proof.LEASE
    assert {each.target for each in site.fenced} == {R1}
    assert {each.node for each in site.fenced} <= set(VOTERS)


@pytest.mark.long
def test_two_node_takeover_keeps_the_session_of_a_remote() -> None:
    site = Site((R1,), _vip_on(R1, SWITCH), full=(N1, N2))
    site.kill(N1)

    site.run(20.0)

    assert site.machine(N2).voters == {2}
    assert site.member(R1).evicted_at == 0
    assert site.actions(R1) == ["start"]


def test_recovery_keeps_remotes_and_waits_for_starts_that_it_lost() -> None:
    clone = compute_clone()
    (vip,) = one_vip().resources
    wanted = (prefer(clone, R1), prefer(vip, R1, 0), prefer(vip, N1))
    configuration = Configuration(resources=(clone, vip), constraints=wanted)
    site = Site((R1,), configuration)
    site.cut.add(N3)
    site.configure(
        N1, replace(configuration, constraints=(wanted[0], prefer(vip, R1, 999)))
    )
    site.until(lambda: site.holders() == [R1])
    site.run(3.0)
    for lost in (N1, N2):
        site.kill(lost)
    site.cut = {R1}

    site.feed(N3, RecoveryRequested(correlation_id=0, author="root"))
    site.run(2.0)
    moved_at = site.until(lambda: N3 in site.holders(), within=30.0)
    site.cut.clear()
    site.until(lambda: site.is_online(R1), within=15.0)
    site.run(3.0)

    assert moved_at > max(e.until for e in site.computers[R1].leases if e.session == 1)
    assert [each.name for each in site.state(R1).members] == [N3, R1]
    assert site.remote(R1).facts(site.now).lease_valid
    assert site.holders() == [N3]
    assert "stop" not in site.actions(R1)


def test_rebooted_remote_does_not_keep_monitoring_what_has_moved() -> None:
    site = Site(configuration=_vip_on(R1))
    assert site.holders() == [R1]
    power_off(site, R1)
    site.configure(N1, one_vip())
    site.until(site.holders, 60.0)
    site.start(R1)
    site.until(lambda: site.is_online(R1), 30.0)
    site.run(2.0)
    site.computers[R1].executed.clear()

    site.run(11.0)

    assert site.computers[R1].executed == []


@pytest.mark.long
def test_clone_keeps_running_on_a_remote_that_was_lost_and_returns() -> None:
    site = Site((R1,), placed(compute_clone(), R1))
    site.cut.add(R1)
    site.run(15.0)
    assert site.member(R1).state is MemberState.OFFLINE
    site.cut.clear()

    site.until(lambda: site.is_online(R1), within=15.0)
    site.run(2.0)

    assert site.actions(R1) == ["start"]
    assert site.remote(R1).facts(site.now).lease_valid


@pytest.mark.parametrize("wall", [1000.0, 1000.03, 1000.09])
def test_renewals_move_forward_to_a_wall_clock_slot_and_stay_there(wall: float) -> None:
    links = VoterLinks(Identity(name=R1, raft_id=9, instance="", version=""), 2.0, 0.0)
    links.boot, times = "boot", [0.0]

    for _ in range(3):
        assert links.tick(times[-1]) is not None
        links.align_renewal(times[-1], wall + times[-1])
        times.append(links.deadline())

    assert 2.0 - RENEWAL_SLOT < times[1] <= 2.0
    assert [wall + each for each in times[1:]] == pytest.approx(
        [1002.0, 1004.0, 1006.0], abs=1e-6
    )


@pytest.mark.parametrize(("answering", "is_early"), [((N1,), True), ((N1, N2), False)])
def test_new_stream_causes_a_renewal_only_without_a_majority(answering, is_early):
    identity = Identity(name=R1, raft_id=9, instance="a", version="0.3.0")
    links = VoterLinks(identity, REMOTE.heartbeat, 0.0)
    links.boot = "boot"
    links.set_view({N1: 1, N2: 2, N3: 3}, 0, 0.0)
    renew = links.tick(0.0)
    for raft_id, voter in enumerate(answering, start=1):
        ack = RenewAck(
            sender=voter,
            raft_id=raft_id,
            session=renew.session,
            sequence=renew.sequence,
            sent_at=renew.sent_at,
            granted=False,
        )
        assert links.receive(voter, ack, 0.1)

    links.on_link_changed(N3, 1.0, is_up=True)

    assert (links.tick(1.0) is not None) is is_early
