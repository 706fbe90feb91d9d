"""`apply`: determinism and deduplication of requests."""

from dataclasses import replace

from clusterd.model.status import Hold, HoldKind
from clusterd.state.apply import apply, skip
from clusterd.state.command import Admit, ClearHold, Configure, Proposal, SetHold
from clusterd.state.deduplication import (
    LATE,
    REPLIES_KEPT,
    cached_reply,
    idempotency_id,
)
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refused
from tests.unit.state.log import CONFIGURATION, N1, N2, Log, admitted, joined

STANDBY = SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1))


def test_same_proposals_give_the_same_state() -> None:
    assert admitted(N1, N2).state == admitted(N1, N2).state


def test_duplicate_request_changes_nothing() -> None:
    log = joined(N1)
    log.put(STANDBY, request="n1/1/1")
    log.put(ClearHold(node=N1), request="n1/1/2")

    reply = log.put(STANDBY, request="n1/1/1")

    assert isinstance(reply, Accepted)
    assert log.state.status.holds == ()


def test_duplicate_request_gets_the_same_reply() -> None:
    log = joined(N1)
    wanted = Configure(text="", configuration=CONFIGURATION)
    configured = log.put(wanted, request="n1/1/1")
    stale = replace(wanted, base=7)
    refused = log.put(stale, request="n1/1/2")

    assert isinstance(refused, Refused)
    assert log.put(stale, request="n1/1/2") == refused
    assert log.put(stale, request="n1/1/1") == configured


def test_reply_is_not_cached_without_a_request_id() -> None:
    log = joined(N1)

    log.put(STANDBY)

    assert log.state.done == ()


def test_reply_cache_is_bounded() -> None:
    log = joined(N1)
    log.put(STANDBY, request=idempotency_id("CHG1", left=1))
    for number in range(REPLIES_KEPT + 10):
        log.put(ClearHold(node=N1), request=f"n1/1/{number}")

    assert len(log.state.done) == REPLIES_KEPT
    assert log.state.done[-1].request == f"n1/1/{REPLIES_KEPT + 9}"
    assert cached_reply(log.state, idempotency_id("CHG1", left=1)), (
        "people ask again after minutes"
    )


def test_proposal_older_than_the_cache_is_skipped() -> None:
    log = joined(N1)
    sent = log.state.index
    late = Proposal(request="n1/1/1", command=STANDBY, since=sent)

    in_time, _ = apply(log.state, sent + REPLIES_KEPT, late)
    passed, reply = apply(log.state, sent + REPLIES_KEPT + 1, late)

    assert in_time.status.holds
    assert reply is LATE
    assert passed == replace(log.state, index=sent + REPLIES_KEPT + 1)


def test_entry_without_a_command_changes_only_the_index() -> None:
    state = joined(N1).state

    assert skip(state, 99) == replace(state, index=99)


def test_refused_command_changes_only_the_index() -> None:
    log = admitted(N1)

    log.refused(Configure(text="x", configuration=CONFIGURATION, base=41))


def test_history_entries_carry_the_index_of_their_command() -> None:
    state, _ = apply(
        joined(N1).state, 50, Proposal(request="", command=Admit(node=N1, boot="b"))
    )

    assert state.history[-1].index == 50


def test_empty_state_has_version_zero() -> None:
    assert Replicated().version == 0
    assert Log().state.view(has_quorum=False, now_wall=1.0).version == 0
