"""Would it move, and for how long would it be away."""

from dataclasses import replace

from clusterd.model.cluster import ClusterState
from clusterd.model.history import HistoryEntry
from clusterd.model.membership import MemberState
from clusterd.policy.decide import decide
from clusterd.policy.events import Event, NodeChange, NodeEvent, QuorumEvent
from clusterd.policy.explain.durations import durations_of_state
from clusterd.policy.explain.hypothetical import apply_events, votes_of
from clusterd.policy.explain.live_describer import LiveDescriber
from clusterd.policy.explain.what_if import HypotheticalDecision, WhatIf, WhatIfAnalysis
from tests.unit.policy.cluster import cluster, location, primitive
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


def test_the_loss_of_its_node_moves_it() -> None:
    """With the time its start took, and honest about the fencing nobody measured."""
    wanted = [location("vip", "n1", 2), location("vip", "n2", 1)]
    told = cluster(["n1", "n2", "n3"], [primitive("vip")], wanted).settle()

    (found,) = _what_ifs(told.state(), _entry("started", 0.4))

    assert (found.change, found.node) == (NodeChange.FAIL, "n1")
    assert [(each.now, each.then) for each in found.moves] == [(("n1",), ("n2",))]
    assert found.seconds == 0.4
    assert not found.is_known


def test_the_return_of_a_better_node_is_asked_as_well() -> None:
    """It moves back if the node is worth more than staying."""
    wanted = [location("vip", "n1", 100)]
    told = cluster(["n1", "n2"], [primitive("vip")], wanted).settle()
    told.members["n1"] = MemberState.OFFLINE
    told.running.clear()
    told.settle()

    changes = {(each.change, each.node) for each in _what_ifs(told.state())}

    assert (NodeChange.UP, "n1") in changes


def test_nobody_moves_without_a_majority() -> None:
    """The last but one of two nodes takes quorum with it."""
    told = cluster(["n1", "n2"], [primitive("vip")]).settle()
    (home,) = told.places("vip")

    found = _what_ifs(told.state())

    lost = next(each for each in found if each.node == home)
    assert lost.moves == ()
    assert lost.seconds is None


def test_quorum_follows_the_members_unless_it_is_said() -> None:
    """A majority of all members, as they vote."""
    state = cluster(["n1", "n2", "n3"], [primitive("vip")]).state()
    fail = [NodeEvent(change=NodeChange.FAIL, node=name) for name in ("n1", "n2")]

    one, _ = apply_events(state, fail[:1])
    two, _ = apply_events(state, fail)
    said, _ = apply_events(state, [*fail, QuorumEvent(quorate=True)])

    assert [one.has_quorum, two.has_quorum, said.has_quorum] == [True, False, True]
    assert (votes_of(one).to_spare, votes_of(state).to_spare) == (0, 1)


def test_without_events_nothing_is_imagined() -> None:
    """Also not quorum: what this node sees counts."""
    state = cluster(["n1", "n2", "n3"], [primitive("vip")]).state()
    blind = replace(state, has_quorum=False)

    assert apply_events(blind, ())[0] == blind
