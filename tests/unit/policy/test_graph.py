"""Ordering loops, transitive waits and direct predecessors in a live plan."""

from clusterd.model.constraint import Order
from clusterd.model.names import ConstraintName, ResourceName
from clusterd.model.transition import ActionKind
from tests.unit.policy.cluster import Cluster, cluster, group, order, primitive


def _answer_probes(live: Cluster) -> None:
    for action in live.plan().actions:
        if action.kind is ActionKind.PROBE:
            live.do(action)


def test_ordering_loop_is_reported_and_other_actions_proceed() -> None:
    """ORD-81."""
    loop = [order("a", "b"), order("b", "c"), order("c", "a")]
    live = cluster(["n1"], [primitive(name) for name in "abcd"], loop)

    transition = live.plan()

    started = [a.instance for a in transition.actions if a.kind is ActionKind.START]
    assert started == ["d"]
    texts = {line.subject: line.reasons[0].text for line in transition.summary}
    assert texts["a"] == texts["b"] == texts["c"]
    assert texts["a"].startswith("order loop: start of ")


def test_action_lists_only_direct_predecessors() -> None:
    both = Order(
        name=ConstraintName("x"), first=ResourceName("a"), then=ResourceName("c")
    )
    live = cluster(
        ["n1"],
        [primitive(name) for name in "abc"],
        [order("a", "b"), order("b", "c"), both],
    )

    starts = {
        str(a.instance): a for a in live.plan().actions if a.kind is ActionKind.START
    }

    assert starts["b"].number in starts["c"].after
    assert starts["a"].number not in starts["c"].after


def test_pending_start_holds_back_later_group_members() -> None:
    live = cluster(["n1"], [group("web", *(primitive(name) for name in "abc"))])
    _answer_probes(live)
    first = next(a for a in live.plan().actions if a.kind is ActionKind.START)
    assert first.operation is not None
    live.begin(first.operation)

    transition = live.plan()

    assert transition.actions == ()
    waits = {line.subject: line.reasons[0].text for line in transition.summary}
    assert waits == dict.fromkeys("bc", "waiting for the pending start of a on n1")


def test_group_continues_after_pending_start_finishes() -> None:
    live = cluster(["n1"], [group("web", *(primitive(name) for name in "ab"))])
    _answer_probes(live)
    first = next(a for a in live.plan().actions if a.kind is ActionKind.START)
    assert first.operation is not None
    live.begin(first.operation)
    live.finish(first.operation)

    assert [a.instance for a in live.plan().actions] == ["b"]
