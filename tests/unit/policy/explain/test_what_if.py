"""What-if predictions for node failures and returns."""

from dataclasses import replace

from clusterd.analysis.explanation_text import what_if_outcome
from clusterd.model.cluster import ClusterState
from clusterd.model.history import HistoryEntry
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.policy.decide import decide
from clusterd.policy.events import Event, NodeChange, NodeEvent, QuorumEvent
from clusterd.policy.explain.durations import durations_of_state
from clusterd.policy.explain.hypothetical import Votes, apply_events, votes_of
from clusterd.policy.explain.live_describer import LiveDescriber
from clusterd.policy.explain.what_if import HypotheticalDecision, WhatIf, WhatIfAnalysis
from tests.unit.policy.cluster import clone, cluster, location, primitive
from tests.unit.policy.explain.scene import decided


def _what_ifs(state: ClusterState, *entries: HistoryEntry) -> list[WhatIf]:
    def imagine(event: Event) -> HypotheticalDecision:
        after, cib = apply_events(state, (event,))
        decision = decide(cib, after.now_wall)
        return HypotheticalDecision(
            decision=decision, describer=LiveDescriber(after, decision)
        )

    curiosity = WhatIfAnalysis(
        decision=decided(state),
        durations=durations_of_state(state, entries),
        imagine=imagine,
    )
    return list(curiosity.analyze("vip"))


def _entry(kind: str, seconds: float) -> HistoryEntry:
    return HistoryEntry(
        index=1, at_wall=0.0, kind=kind, text="", resource="vip", duration=seconds
    )


def test_node_failure_moves_the_resource() -> None:
    wanted = [location("vip", "n1", 2), location("vip", "n2", 1)]
    live = cluster(["n1", "n2", "n3"], [primitive("vip")], wanted).settle()

    (found,) = _what_ifs(live.state(), _entry("started", 0.4))

    assert (found.change, found.node) == (NodeChange.FAIL, "n1")
    assert [(each.now, each.then) for each in found.moves] == [(("n1",), ("n2",))]
    assert found.seconds == 0.4
    assert not found.is_known


def test_return_of_a_preferred_node_moves_the_resource_back() -> None:
    wanted = [location("vip", "n1", 100)]
    live = cluster(["n1", "n2"], [primitive("vip")], wanted).settle()
    live.members["n1"] = MemberState.OFFLINE
    live.running.clear()
    live.settle()

    changes = {(each.change, each.node) for each in _what_ifs(live.state())}

    assert (NodeChange.UP, "n1") in changes


def test_resource_does_not_move_without_quorum() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    (home,) = live.places("vip")

    found = _what_ifs(live.state())

    lost = next(each for each in found if each.node == home)
    assert lost.moves == ()
    assert lost.seconds is None


def test_outcome_says_that_a_clone_would_run_on_without_quorum() -> None:
    live = cluster(["n1", "n2"], [clone("vip", primitive("page"))]).settle()

    outcomes = [what_if_outcome(e, is_one=False) for e in _what_ifs(live.state())]

    assert [each.endswith("there would be no quorum") for each in outcomes] == [
        True
    ] * 2


def test_quorum_follows_node_events_unless_set_explicitly() -> None:
    state = cluster(["n1", "n2", "n3"], [primitive("vip")]).state()
    fail = [NodeEvent(change=NodeChange.FAIL, node=name) for name in ("n1", "n2")]

    one, _ = apply_events(state, fail[:1])
    two, _ = apply_events(state, fail)
    said, _ = apply_events(state, [*fail, QuorumEvent(quorate=True)])

    assert [one.has_quorum, two.has_quorum, said.has_quorum] == [True, False, True]
    assert (votes_of(one).to_spare, votes_of(state).to_spare) == (0, 1)


def test_no_events_leave_the_state_unchanged() -> None:
    state = cluster(["n1", "n2", "n3"], [primitive("vip")]).state()
    blind = replace(state, has_quorum=False)

    assert apply_events(blind, ())[0] == blind


def test_witness_keeps_quorum_when_one_of_two_nodes_fails() -> None:
    state = cluster(["n1", "n2"], [primitive("vip")]).state()
    witness = Member(
        name=NodeName("w"),
        raft_id=3,
        address="",
        state=MemberState.ONLINE,
        is_witness=True,
    )
    lost = replace(witness, state=MemberState.LOST)
    fail = [NodeEvent(change=NodeChange.FAIL, node="n1")]

    after, _ = apply_events(state, fail, [witness])

    assert after.has_quorum
    assert votes_of(after, [witness]) == Votes(present=2, expected=3)
    assert not apply_events(state, fail, [lost])[0].has_quorum


def test_non_voters_and_pending_members_have_no_vote() -> None:
    state = cluster(["n1", "n2", "n3"], [primitive("vip")]).state()
    n1, n2, n3 = state.members
    others = replace(n2, has_vote=False), replace(n3, state=MemberState.PENDING)

    assert votes_of(replace(state, members=(n1, *others))) == Votes(
        present=1, expected=1
    )
