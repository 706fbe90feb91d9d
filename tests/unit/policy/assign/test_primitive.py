"""Which node a lone primitive gets."""

from clusterd.policy.assign.assignment import assign
from clusterd.policy.assign.ranking import ranked
from clusterd.policy.world.enums import Role
from tests.unit.policy.assign.builders import a_node, a_primitive, a_world, names

N1, N2, N3 = "n1", "n2", "n3"


def test_the_highest_score_wins() -> None:
    """PLC-33.1."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    vip = a_primitive(w, "vip", scores={n1: 10, n2: 20})

    assert assign(w, vip, None, final=True) is n2


def test_an_unavailable_node_counts_as_banned() -> None:
    """PLC-33.1: the entry keeps its score, availability decides."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2, online=False))
    vip = a_primitive(w, "vip", scores={n1: -10, n2: 20})

    assert assign(w, vip, None, final=True) is None
    assert vip.next_role is Role.STOPPED


def test_at_equal_zero_scores_the_less_loaded_node_beats_the_current_one() -> None:
    """PLC-34: zero does not keep a resource in place."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    n1.assigned_count = 1
    vip = a_primitive(w, "vip", active=[n1])

    assert assign(w, vip, None, final=True) is n2


def test_a_positive_tie_keeps_a_resource_where_it_is() -> None:
    """PLC-37: even on the more loaded node."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    n1.assigned_count = 1
    vip = a_primitive(w, "vip", scores={n1: 5, n2: 5}, active=[n1])

    assert assign(w, vip, None, final=True) is n1


def test_names_are_compared_byte_by_byte() -> None:
    """PLC-36: node10 before node2 here, whatever the order of the global list."""
    w = a_world(a_node("node2"), a_node("node10"))

    assert names(ranked(w, dict.fromkeys(w.nodes, 0))) == ["node10", "node2"]


def test_a_preferred_node_must_be_as_good_as_the_best() -> None:
    """PLC-32."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    as_good = a_primitive(w, "a", scores={n1: 5, n2: 5})
    worse = a_primitive(w, "b", scores={n1: 5, n2: 4})

    assert assign(w, as_good, n2, final=True) is n2
    assert assign(w, worse, n2, final=True) is n1


def test_balanced_looks_at_free_capacity_before_the_load() -> None:
    """PLC-33.2."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    w.options.placement_strategy = "balanced"
    n1.free, n2.free = {"cpu": 1}, {"cpu": 4}
    n2.assigned_count = 9

    assert names(ranked(w, {n1: 0, n2: 0})) == [N2, N1]


def test_minimal_ignores_load_and_place() -> None:
    """PLC-33.2: after the score only the name counts."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    w.options.placement_strategy = "minimal"
    n1.assigned_count = 9

    assert names(ranked(w, {n2: 0, n1: 0}, n2)) == [N1, N2]


def test_an_unmanaged_resource_stays_even_on_a_banned_node() -> None:
    """PLC-31.11."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    vip = a_primitive(w, "vip", scores={n1: -1_000_000, n2: 0}, active=[n1])
    vip.managed = False

    assert assign(w, vip, None, final=True) is n1
    assert vip.next_role is Role.STARTED


def test_what_shall_be_stopped_is_banned_everywhere() -> None:
    """PLC-31.8."""
    w = a_world(n1 := a_node(N1))
    vip = a_primitive(w, "vip", active=[n1])
    vip.next_role = Role.STOPPED

    assert assign(w, vip, None, final=True) is None
    assert vip.table.scores == {n1: -1_000_000}


def test_without_a_way_to_fence_nothing_is_managed() -> None:
    """PLC-31.10."""
    w = a_world(a_node(N1))
    w.options.fencing_enabled = True
    vip = a_primitive(w, "vip")

    assert assign(w, vip, None, final=True) is None
    assert not vip.managed
