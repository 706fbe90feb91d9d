"""`MembershipMachine`: renewals, acknowledgements, silence and refusals."""

from collections.abc import Iterable
from dataclasses import replace

import pytest

from clusterd.membership.heartbeat import Refusal, Renew, RenewAck
from clusterd.membership.machine import MembershipMachine, Outgoing
from clusterd.membership.renewals import Identity
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.safety.timing import FAST

N1, N2, N3 = NodeName("n1"), NodeName("n2"), NodeName("n3")
BEAT, LOSS = FAST.heartbeat, FAST.loss


def a_member(
    name: NodeName, session: int = 1, state: MemberState = MemberState.ONLINE
) -> Member:
    """Return a member; its raft id is the digit in its name."""
    return Member(
        name=name,
        raft_id=int(name[1:]),
        address=f"{name}:1",
        session=session,
        state=state,
    )


def a_machine(members: Iterable[Member] = (), boot: str = "b1") -> MembershipMachine:
    """Return n1's machine, begun at 0."""
    identity = Identity(name=N1, raft_id=1, instance="i1", version="1")
    machine = MembershipMachine(identity, FAST, 0.0)
    machine.set_members(tuple(members) or (a_member(N1), a_member(N2), a_member(N3)))
    machine.set_voters((frozenset({1, 2, 3}),), 0.0)
    machine.boot = boot
    return machine


def a_renewal(sender: NodeName = N2, session: int = 1, **more: object) -> Renew:
    """Return a renewal as another node sends it."""
    facts: dict[str, object] = {"sequence": 1, "sent_at": 500.0, "boot": "b2", **more}
    return Renew(sender=sender, session=session, **facts)  # type: ignore[arg-type]


def answers(outgoing: list[Outgoing]) -> list[bool]:
    """Return what was granted."""
    return [o.message.granted for o in outgoing if isinstance(o.message, RenewAck)]


def test_renewals_go_to_all_peers_once_per_heartbeat() -> None:
    machine = a_machine()

    first, at_once, later = machine.tick(0.0), machine.tick(0.05), machine.tick(0.1)

    assert [each.to for each in first] == [N2, N3]
    assert at_once == []
    assert [each.to for each in later] == [N2, N3]


def test_no_renewal_before_the_boot_id_is_known() -> None:
    machine = a_machine(boot="")

    assert machine.tick(1.0) == []
    assert machine.deadline() is None


def test_missed_renewals_are_skipped_after_a_stall() -> None:
    machine = a_machine()
    machine.tick(0.0)

    assert len(machine.tick(5.0)) == 2
    assert machine.tick(5.05) == []


def test_voter_grants_the_current_session() -> None:
    machine = a_machine()

    (out,) = machine.receive(N2, a_renewal(), 1.0)

    assert out.to == N2
    assert out.message == RenewAck(
        sender=N1, session=1, sequence=1, sent_at=500.0, granted=True, raft_id=1
    )


def test_voter_refuses_another_session() -> None:
    machine = a_machine([a_member(N1), a_member(N2, session=2)])

    assert answers(machine.receive(N2, a_renewal(session=1), 1.0)) == [False]
    assert answers(machine.receive(N2, a_renewal(session=3), 1.0)) == [False]


def test_voter_refuses_once_the_eviction_is_appended() -> None:
    machine = a_machine()
    machine.refuse({(N2, 1): 7})

    assert answers(machine.receive(N2, a_renewal(), 1.0)) == [False]


def test_refusal_is_reported_only_when_durable() -> None:
    machine = a_machine()
    machine.refuse({(N2, 1): 7}, saved_to=6)
    early = machine.tick(1.0)[0].message
    machine.refuse({(N2, 1): 7}, saved_to=7)
    late = machine.tick(2.0)[0].message

    assert isinstance(early, Renew)
    assert isinstance(late, Renew)
    assert early.refusals == ()
    assert [each.index for each in late.refusals] == [7]
    assert answers(machine.receive(N2, a_renewal(), 2.0)) == [False]


def test_voter_refuses_a_lost_member() -> None:
    machine = a_machine([a_member(N1), a_member(N2, state=MemberState.LOST)])

    assert answers(machine.receive(N2, a_renewal(), 1.0)) == [False]


def test_message_with_a_false_sender_is_ignored() -> None:
    machine = a_machine()

    assert machine.receive(N3, a_renewal(sender=N2), 1.0) == []
    assert machine.peers.ages([N2], 1.0) == {N2: 1.0}


def test_acknowledgement_counts_from_the_send_time() -> None:
    machine = a_machine()
    machine.tick(0.0)

    ack = RenewAck(sender=N2, session=1, sequence=1, sent_at=0.0, granted=True)
    machine.receive(N2, ack, 3.0)

    assert machine.acked == {N1: 0.0, N2: 0.0}


def test_reordered_acknowledgement_does_not_go_back() -> None:
    machine = a_machine()
    machine.tick(1.0)
    machine.tick(2.0)
    for number in (2, 1):
        ack = RenewAck(
            sender=N2, session=1, sequence=number, sent_at=float(number), granted=True
        )
        machine.receive(N2, ack, 3.0)

    assert machine.acked[N2] == 2.0


def test_acknowledgement_from_before_a_reboot_is_ignored() -> None:
    machine = a_machine()
    machine.tick(0.0)

    ack = RenewAck(sender=N2, session=1, sequence=1, sent_at=90_000.0, granted=True)
    machine.receive(N2, ack, 1.0)

    assert N2 not in machine.acked


def test_refusals_and_other_sessions_are_not_acknowledgements() -> None:
    machine = a_machine()
    for session, granted in ((1, False), (2, True)):
        ack = RenewAck(
            sender=N2, session=session, sequence=1, sent_at=1.0, granted=granted
        )
        machine.receive(N2, ack, 1.0)

    assert machine.acked == {}


def test_new_session_starts_without_acknowledgements() -> None:
    machine = a_machine()
    machine.tick(0.0)

    machine.set_members((a_member(N1, session=2), a_member(N2)))

    assert machine.acked == {}


def test_reported_silence_is_not_aged() -> None:
    machine = a_machine()
    machine.receive(N3, a_renewal(sender=N3, heard={N2: 0.2}), 1.0)

    assert machine.silence(N2, 1.5)[N3] == 0.2


def test_silence_counts_only_while_a_majority_is_heard() -> None:
    machine = a_machine()
    machine.receive(N2, a_renewal(), 1.0)
    for step in range(11):
        machine.receive(N3, a_renewal(sender=N3), 20.0 + step * BEAT)

    assert machine.silence(N2, 21.0)[N1] == pytest.approx(3 * BEAT + 1.0)


def test_overtaken_renewal_is_acknowledged_but_changes_no_status() -> None:
    machine = a_machine()
    machine.receive(N2, a_renewal(sequence=2, forfeited=1), 1.0)

    assert answers(machine.receive(N2, a_renewal(sequence=1), 1.1)) == [True]
    assert machine.peers.get(N2).forfeited == 1


def test_report_of_a_silent_observer_is_ignored() -> None:
    machine = a_machine()
    machine.receive(N3, a_renewal(sender=N3, heard={N2: 0.2}), 1.0)

    assert machine.silence(N2, 1.0 + LOSS + 0.1).keys() == {N1}


def test_last_acks_come_from_refusing_voters() -> None:
    lost = Member(
        name=N2,
        raft_id=2,
        address="",
        session=1,
        state=MemberState.LOST,
        evicted_at=9,
    )
    machine = a_machine()
    machine.receive(N2, a_renewal(), 1.0)
    machine.set_members((a_member(N1), lost, a_member(N3)))
    refusal = Refusal(node=N2, session=1, index=9, ack_age=0.7)
    machine.receive(N3, a_renewal(sender=N3, refusals=(refusal,)), 3.0)
    machine.receive(N2, a_renewal(refusals=(refusal,)), 3.1)

    found = machine.last_acks(lost, 3.5)

    assert found == pytest.approx({N1: 1.0, N2: 2.4, N3: 2.3})


def test_refusal_for_an_earlier_eviction_is_ignored() -> None:
    lost = Member(
        name=N2, raft_id=2, address="", session=2, state=MemberState.LOST, evicted_at=9
    )
    machine = a_machine([a_member(N1), lost, a_member(N3)])
    refusal = Refusal(node=N2, session=1, index=4, ack_age=0.7)
    machine.receive(N3, a_renewal(sender=N3, refusals=(refusal,)), 3.0)

    assert N3 not in machine.last_acks(lost, 3.5)


def test_restarted_voter_reports_its_start_as_last_ack() -> None:
    identity = Identity(name=N1, raft_id=1, instance="i2", version="1")
    machine = MembershipMachine(identity, FAST, 40.0)
    lost = a_member(N2, state=MemberState.LOST)
    machine.set_members((a_member(N1), lost))

    assert machine.last_acks(lost, 50.0) == {N1: 40.0}


def test_evicted_node_reports_its_own_last_ack() -> None:
    machine = a_machine()
    machine.tick(2.0)
    lost = a_member(N1, state=MemberState.LOST)
    machine.set_members((lost, a_member(N2), a_member(N3)))

    assert machine.last_acks(lost, 2.5) == {N1: 2.0}


def test_renewal_carries_refusals_and_their_age() -> None:
    machine = a_machine()
    machine.receive(N2, a_renewal(), 1.0)
    machine.refuse({(N2, 1): 7})

    message = machine.tick(1.5)[0].message

    assert isinstance(message, Renew)
    assert message.refusals == (Refusal(node=N2, session=1, index=7, ack_age=0.5),)
    assert message.heard[N2] == pytest.approx(3 * BEAT)


def test_replaced_machine_is_ignored_under_its_old_name() -> None:
    machine = a_machine()
    machine.tick(0.0)
    machine.receive(N2, a_renewal(raft_id=2, released=7, forfeited=7), 1.0)
    newcomer = replace(a_member(N2), raft_id=4)

    machine.set_members((a_member(N1), newcomer, a_member(N3)))
    assert machine.peers.get(N2).released == 0
    assert not machine.peers.get(N2).ever_heard

    late = a_renewal(raft_id=2, released=7, forfeited=7)
    ack = RenewAck(
        sender=N2, session=1, sequence=1, sent_at=0.0, granted=True, raft_id=2
    )
    assert machine.receive(N2, late, 1.1) == []
    machine.receive(N2, ack, 1.1)

    assert not machine.peers.get(N2).ever_heard
    assert N2 not in machine.acked
    machine.receive(N2, replace(ack, raft_id=4), 1.2)
    assert machine.acked[N2] == 0.0


def test_unknown_successor_counts_for_rollback_check_but_not_for_the_lease() -> None:
    machine = a_machine()
    machine.tick(0.0)
    ack = RenewAck(
        sender=N2, session=1, sequence=1, sent_at=0.0, granted=True, raft_id=4
    )

    machine.receive(N2, ack, 0.1)

    assert machine.rollback_reports == {N2: None}
    assert N2 not in machine.acked
    assert machine.receive(N2, a_renewal(raft_id=4), 0.1) == []
