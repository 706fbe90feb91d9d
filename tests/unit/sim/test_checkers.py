"""Each judge, with a crime made by hand."""

import pytest

from clusterd.model.membership import Proof
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.result import ExitCode, OperationResult
from clusterd.node.effects import SendRaft
from clusterd.raft.entry import Entry
from clusterd.raft.message import Message, MessageKind
from clusterd.sim.checkers import (
    Acknowledged,
    AtMostOne,
    CommittedStays,
    InvariantError,
    OneLeader,
    ProofBeforeStart,
)
from clusterd.sim.exemptions import Exemptions
from clusterd.sim.ground_truth import GroundTruth
from clusterd.state.command import Clear, ClearHold, Record, Release
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused

N1, N2 = NodeName("n1"), NodeName("n2")
VIP, DB, WEB = ResourceName("vip"), ResourceName("db"), ResourceName("web")
EXCLUSIVE = {VIP: ReleaseClass.KERNEL, DB: ReleaseClass.PROCESS}


def says(kind: MessageKind, term: int) -> SendRaft:
    """Return a message to n2."""
    return SendRaft(to=N2, message=Message(kind=kind, term=term))


def test_two_leaders_of_one_term_are_a_crime() -> None:
    """Of two terms they are not; and a vote is no leader's word."""
    checker = OneLeader()
    checker.sent(N1, says(MessageKind.APP, 4))
    checker.sent(N2, says(MessageKind.HEARTBEAT, 5))
    checker.sent(N2, says(MessageKind.VOTE, 4))

    with pytest.raises(InvariantError, match="one-leader"):
        checker.sent(N2, says(MessageKind.HEARTBEAT, 4))


def test_an_entry_applied_with_two_contents_is_a_crime() -> None:
    """By whomever, whenever."""
    checker = CommittedStays()

    first = checker.applied(N1, Entry(term=1, index=7, data=b"a"))
    again = checker.applied(N2, Entry(term=1, index=7, data=b"a"))

    assert (first, again) == (True, False)
    with pytest.raises(InvariantError, match="committed-stays"):
        checker.applied(N2, Entry(term=2, index=7, data=b"b"))


def test_replicas_that_differ_after_one_entry_are_a_crime() -> None:
    """Applying must not look at anything but the log."""
    checker = CommittedStays()
    checker.reached(N1, Replicated(index=40))
    checker.reached(N2, Replicated(index=40))

    with pytest.raises(InvariantError, match="same-state"):
        checker.reached(N2, Replicated(index=40, cluster="other"))


def test_two_copies_of_something_exclusive_are_a_crime() -> None:
    """At any moment; of anything else they are not."""
    truth = GroundTruth()
    truth.watch(AtMostOne(truth, EXCLUSIVE, Exemptions(truth, EXCLUSIVE)).appeared)
    for node in (N1, N2):
        truth.appear(WEB, node)
    truth.appear(VIP, N1)
    truth.vanish(VIP, N1)
    truth.appear(VIP, N2)

    with pytest.raises(
        InvariantError, match="vip came up on n1 while it is active on n2"
    ):
        truth.appear(VIP, N1)


def test_what_a_frozen_node_has_is_excused_until_it_goes_on() -> None:
    """For its class alone, and then it is looked at again."""
    truth = GroundTruth()
    exemptions = Exemptions(truth, EXCLUSIVE)
    checker = AtMostOne(truth, EXCLUSIVE, exemptions)
    truth.watch(checker.appeared)
    exemptions.begin(N1, ReleaseClass.PROCESS)
    truth.appear(DB, N1)
    truth.appear(DB, N2)

    assert exemptions.end(N1, ReleaseClass.PROCESS)
    with pytest.raises(
        InvariantError, match="db came up on n1 while it is active on n2"
    ):
        checker.recheck_node(N1)


def test_an_excuse_of_one_class_is_none_for_another() -> None:
    """The kernel takes an address also from a guard that stands still."""
    truth = GroundTruth()
    exemptions = Exemptions(truth, EXCLUSIVE)
    truth.watch(AtMostOne(truth, EXCLUSIVE, exemptions).appeared)
    exemptions.begin(N1, ReleaseClass.PROCESS)
    truth.appear(VIP, N1)

    with pytest.raises(InvariantError, match="at-most-one"):
        truth.appear(VIP, N2)


def test_a_machine_that_stands_still_is_judged_when_it_goes_on() -> None:
    """Meanwhile nobody can see what it has."""
    truth = GroundTruth()
    truth.watch(AtMostOne(truth, EXCLUSIVE, Exemptions(truth, EXCLUSIVE)).appeared)
    truth.appear(VIP, N1)
    truth.pause_node(N1, "first")
    truth.pause_node(N1, "second")
    truth.appear(VIP, N2)
    truth.resume_node(N1, "first")

    with pytest.raises(InvariantError, match="at-most-one"):
        truth.resume_node(N1, "second")


def stopped(node: NodeName, code: ExitCode = ExitCode.SUCCESS) -> Record:
    """Return the committed answer to a stop of the address."""
    result = OperationResult(
        operation_id="7.1",
        node=node,
        instance=InstanceName(VIP),
        operation="stop",
        code=code,
    )
    return Record(results=(result,))


def test_coming_up_elsewhere_without_proof_is_a_crime() -> None:
    """Even if it happens to be gone where it was."""
    checker = ProofBeforeStart(EXCLUSIVE, Exemptions(GroundTruth(), EXCLUSIVE))
    checker.appeared(VIP, N1, 3)
    checker.committed(stopped(N1, ExitCode.GENERIC_ERROR))
    checker.committed(Release(node=N1, session=2, proof=Proof.LEASE))
    checker.committed(Clear(node=N1, session=3, release=ReleaseClass.PROCESS))

    with pytest.raises(InvariantError, match="proof-before-start"):
        checker.appeared(VIP, N2, 1)


@pytest.mark.parametrize(
    "proof",
    [
        stopped(N1),
        Release(node=N1, session=3, proof=Proof.LEASE),
        Clear(node=N1, session=3, release=ReleaseClass.KERNEL),
    ],
    ids=["stopped", "released", "cleared"],
)
def test_with_proof_it_may_come_up_elsewhere(
    proof: Record | Release | Clear,
) -> None:
    """Stopped there, or the session is over, or the class of the resource is."""
    checker = ProofBeforeStart(EXCLUSIVE, Exemptions(GroundTruth(), EXCLUSIVE))
    checker.appeared(VIP, N1, 3)

    checker.committed(proof)

    checker.appeared(VIP, N2, 1)


def test_an_answer_repeated_later_proves_nothing_new() -> None:
    """It was about the time before the address came up again."""
    checker = ProofBeforeStart(EXCLUSIVE, Exemptions(GroundTruth(), EXCLUSIVE))
    checker.appeared(VIP, N1, 3)
    checker.committed(stopped(N1))
    checker.appeared(VIP, N1, 3)
    checker.committed(stopped(N1))

    with pytest.raises(InvariantError, match="proof-before-start"):
        checker.appeared(VIP, N2, 1)


def test_promising_what_nobody_has_applied_is_a_crime() -> None:
    """A refusal promises nothing."""
    checker = Acknowledged(CommittedStays())
    checker.answered(N1, ClearHold(), Refused(why=Refusal.NO_QUORUM, text=""))

    with pytest.raises(InvariantError, match="acknowledged"):
        checker.answered(N1, ClearHold(), Accepted(index=3))
