"""Member state transitions: join, admit, evict, release and remove."""

from dataclasses import replace

import pytest

from clusterd.model.membership import MemberState, Proof
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import (
    AddMember,
    Admit,
    Clear,
    Command,
    Evict,
    Finalize,
    IssueToken,
    Release,
    RemoveMember,
    SetHold,
    SetVote,
    TakeOver,
)
from clusterd.state.formats import FORMAT, FORMAT_2, FORMAT_5
from clusterd.state.reply import Refusal
from tests.unit.state.log import DB, N1, N2, N3, VIP, WEB, Log, admitted, joined


@pytest.fixture
def log() -> Log:
    """Two nodes online; the address on n1."""
    log = admitted(N1, N2)
    log.probe()
    log.do(N1, "start", VIP)
    return log


def lose(log: Log) -> Log:
    """Evict n1."""
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    return log


def test_raft_ids_are_never_reused() -> None:
    log = joined(N1, N2)
    log.accepted(RemoveMember(node=N2))
    log.put(IssueToken(digest="d3", expires_wall=100.0))

    log.accepted(AddMember(token_digest="d3", node=N3, address="c:1"))  # noqa: S106  # A digest.

    assert log.member(N3).raft_id == 3


def test_token_admits_only_one_node() -> None:
    log = joined(N1, N2)

    reply = log.refused(AddMember(token_digest="d-n2", node=N3, address="c:1"))  # noqa: S106

    assert reply.why is Refusal.BAD_TOKEN


def test_repeated_join_gets_the_same_reply() -> None:
    log = joined(N1, N2)

    reply = log.accepted(AddMember(token_digest="d-n2", node=N2, address="b:1"))  # noqa: S106

    assert reply.detail == 2
    assert len(log.state.members) == 2


@pytest.mark.parametrize(("digest", "wall"), [("other", 0.0), ("d", 101.0)])
def test_unknown_or_expired_token_is_refused(digest: str, wall: float) -> None:
    log = joined(N1)
    log.put(IssueToken(digest="d", expires_wall=100.0))

    join = AddMember(token_digest=digest, node=N2, address="b:1", wall=wall)

    assert log.refused(join).why is Refusal.BAD_TOKEN


def test_duplicate_node_name_is_refused() -> None:
    log = joined(N1, N2)
    log.put(IssueToken(digest="d", expires_wall=100.0))

    reply = log.refused(AddMember(token_digest="d", node=N2, address="z:1"))  # noqa: S106

    assert reply.why is Refusal.NAME_TAKEN


def test_each_admission_opens_a_new_session(log: Log) -> None:
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    reply = log.accepted(Admit(node=N1, boot="n1-boot"))

    assert reply.detail == 2
    assert log.member(N1).session == 2


def test_runner_restart_keeps_the_session(log: Log) -> None:
    log.accepted(Admit(node=N1, boot="another"))

    assert log.member(N1).session == 1
    assert log.member(N1).boot == "another"


def test_repeated_admission_with_the_same_boot_changes_nothing(log: Log) -> None:
    log.accepted(Admit(node=N1, boot="n1-boot"))

    assert log.member(N1).session == 1


def test_rebooted_node_is_probed_again(log: Log) -> None:
    log.accepted(Admit(node=N1, boot="another"))

    assert log.state.status.of(N1, VIP) is None


def test_reboot_ends_only_until_reboot_holds(log: Log) -> None:
    kinds = (HoldKind.STANDBY, HoldKind.MAINTENANCE)
    for kind in kinds:
        until = kind is HoldKind.STANDBY
        log.accepted(SetHold(hold=Hold(kind=kind, node=N1, until_reboot=until)))

    log.accepted(Admit(node=N1, boot="n1-boot.new-runner"))
    before = [each.kind for each in log.state.status.holds]
    log.accepted(Admit(node=N1, boot="another.runner"))

    assert before == [*kinds]
    assert [each.kind for each in log.state.status.holds] == [HoldKind.MAINTENANCE]


def test_lost_member_is_not_admitted(log: Log) -> None:
    lose(log)

    assert log.refused(Admit(node=N1, boot="another")).why is Refusal.NOT_SAFE


def test_eviction_records_its_log_index(log: Log) -> None:
    lose(log)

    member = log.member(N1)
    assert member.state is MemberState.LOST
    assert member.evicted_at == log.state.index


@pytest.mark.parametrize("session", [0, 2])
def test_eviction_of_another_session_is_refused(log: Log, session: int) -> None:
    log.refused(Evict(node=N1, session=session, reason="silent"))


def test_released_member_is_offline_without_history(log: Log) -> None:
    lose(log)

    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    member = log.member(N1)
    assert (member.state, member.proof) == (MemberState.OFFLINE, Proof.LEASE)
    assert log.state.status.of(N1, VIP) is None


def test_lease_expiry_keeps_the_history_of_unleased_resources(log: Log) -> None:
    started = log.do(N1, "start", "web:0")
    lose(log)
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    log.accepted(Admit(node=N1, boot="n1-boot"))

    known = log.history(N1, WEB)
    assert (known.last, known.started) == (None, started)
    assert known.needs_probe


@pytest.mark.parametrize("proof", [Proof.FENCED, Proof.CONFIRMED])
def test_power_off_drops_all_history(log: Log, proof: Proof) -> None:
    log.do(N1, "start", "web:0")
    lose(log)

    log.accepted(Release(node=N1, session=1, proof=proof))

    assert log.state.status.of(N1, WEB) is None


def test_resumed_node_keeps_its_start_operations(log: Log) -> None:
    lose(log)
    log.accepted(Admit(node=N1, boot="n1-boot.2", resumes=True))
    resumed = log.history(N1, VIP)
    log.accepted(Admit(node=N1, boot="n1-boot.3"))

    assert resumed.needs_probe
    assert log.history(N1, VIP) == resumed


@pytest.mark.parametrize("proof", [Proof.FENCED, Proof.CONFIRMED])
def test_offline_member_can_be_proven_off_once_from_format_2(
    log: Log, proof: Proof
) -> None:
    lose(log).accepted(Release(node=N1, session=1, proof=Proof.LEASE))
    stronger = Release(node=N1, session=1, proof=proof)
    log.state = replace(log.state, format=FORMAT_2 - 1)
    log.refused(stronger)
    log.state = replace(log.state, format=FORMAT_2)

    log.refused(replace(stronger, session=0))
    log.refused(replace(stronger, proof=Proof.RELEASED))
    log.accepted(stronger)

    assert log.member(N1).proof is proof
    log.refused(stronger)
    log.refused(replace(stronger, proof=Proof.LEASE))


def test_only_a_lost_session_can_be_released(log: Log) -> None:
    log.refused(Release(node=N1, session=1, proof=Proof.LEASE))
    lose(log)
    log.refused(Release(node=N1, session=0, proof=Proof.LEASE))


def test_lost_node_is_cleared_class_by_class(log: Log) -> None:
    log.do(N1, "start", DB)
    lose(log)

    log.accepted(Clear(node=N1, session=1, release=ReleaseClass.KERNEL))

    assert log.member(N1).state is MemberState.LOST
    assert log.is_ordered(log.order(N2, "start", VIP))
    assert not log.is_ordered(log.order(N2, "start", DB))


def test_readmission_resets_the_cleared_classes(log: Log) -> None:
    log.do(N1, "start", VIP)
    lose(log)
    log.accepted(Clear(node=N1, session=1, release=ReleaseClass.KERNEL))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))
    log.accepted(Admit(node=N1, boot="n1-boot"))

    log.do(N1, "start", VIP)

    assert log.member(N1).cleared == ()
    assert not log.is_ordered(log.order(N2, "start", VIP))


def test_lost_node_cannot_be_removed(log: Log) -> None:
    lose(log)

    assert log.refused(RemoveMember(node=N1)).why is Refusal.NOT_SAFE


def test_removal_drops_holds_failures_and_history(log: Log) -> None:
    log.do(N1, "stop", VIP)
    log.put(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))

    log.accepted(RemoveMember(node=N1))

    assert log.state.member(N1) is None
    assert log.state.status.holds == ()
    assert log.state.status.of(N1, VIP) is None


def test_online_node_with_resources_cannot_be_removed(log: Log) -> None:
    refused = log.refused(RemoveMember(node=N1))

    assert refused.why is Refusal.NOT_SAFE
    assert refused.text == "n1 may still be running vip"


def test_unprobed_node_cannot_be_removed() -> None:
    log = admitted(N1, N2)

    assert "may still be running db, vip" in log.refused(RemoveMember(node=N1)).text


def test_node_needed_for_quorum_cannot_be_removed() -> None:
    log = admitted(N1, N2, N3)
    log.probe()
    log.accepted(Evict(node=N3, session=1, reason="silent"))
    log.accepted(Release(node=N3, session=1, proof=Proof.CONFIRMED))

    refused = log.refused(RemoveMember(node=N2))

    assert refused.why is Refusal.NOT_SAFE
    assert "without n2, only 1 of 2 voters would be online" in refused.text
    log.accepted(RemoveMember(node=N3))
    log.accepted(RemoveMember(node=N2))


@pytest.mark.parametrize(
    "command", [RemoveMember(node=N1), SetVote(node=N1, has_vote=False)], ids=type
)
def test_last_voter_besides_a_witness_cannot_be_removed(command: Command) -> None:
    log = admitted(N1, N2)
    log.probe()
    witness = replace(log.member(N2), is_witness=True)
    log.state = replace(log.state, members=(log.member(N1), witness))

    refused = log.refused(command)

    assert refused.why is Refusal.NOT_SAFE
    assert "all online voters would be witnesses" in refused.text


def test_removing_an_unknown_node_is_refused(log: Log) -> None:
    assert log.refused(RemoveMember(node=N3)).why is Refusal.UNKNOWN_NODE


def test_takeover_records_the_coordinator(log: Log) -> None:
    log.accepted(TakeOver(node=N2, term=7))

    assert (log.state.coordinator, log.state.term) == (N2, 7)


@pytest.mark.parametrize(
    ("number", "old", "new"),
    [
        (2, "0.1.0", "0.2.0"),
        (3, "0.2.0", "0.3.0"),
        (4, "0.3.0", "0.4.0"),
        (5, "0.4.0", "0.5.0"),
        (6, "0.5.0", "0.6.0"),
        (7, "0.6.0", "0.7.0"),
    ],
)
def test_version_that_cannot_read_the_log_may_not_join(number, old, new):
    log = joined(N1)
    log.accepted(Finalize(format=number, version=new))
    log.accepted(IssueToken(digest="d", expires_wall=100.0))
    join = AddMember(token_digest="d", node=N2, address="b:1", version=old)  # noqa: S106

    reply = log.refused(join)

    assert "cannot read this cluster's Raft log" in reply.text
    log.accepted(replace(join, version=new))


def test_version_follows_a_finalized_upgrade_and_each_later_reload(log: Log) -> None:
    log.state = replace(log.state, format=FORMAT_5)
    log.accepted(Admit(node=N1, boot="n1-boot/2", version="0.6.0"))
    assert log.member(N1).version == ""

    log.accepted(Finalize(format=FORMAT, version="0.6.0"))
    assert [each.version for each in log.state.members] == ["0.6.0", "0.6.0"]

    log.accepted(Admit(node=N2, boot="n2-boot/2", version="0.6.1"))
    assert [each.version for each in log.state.members] == ["0.6.0", "0.6.1"]
