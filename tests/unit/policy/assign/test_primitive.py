"""Node choice for a single primitive."""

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
    """PLC-33.1."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2, online=False))
    vip = a_primitive(w, "vip", scores={n1: -10, n2: 20})

    assert assign(w, vip, None, final=True) is None
    assert vip.next_role is Role.STOPPED


def test_zero_score_tie_prefers_less_loaded_node() -> None:
    """PLC-34."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    n1.assigned_count = 1
    vip = a_primitive(w, "vip", active=[n1])

    assert assign(w, vip, None, final=True) is n2


def test_positive_tie_keeps_current_node() -> None:
    """PLC-37."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    n1.assigned_count = 1
    vip = a_primitive(w, "vip", scores={n1: 5, n2: 5}, active=[n1])

    assert assign(w, vip, None, final=True) is n1


def test_node_names_break_ties_bytewise() -> None:
    """PLC-36."""
    w = a_world(a_node("node2"), a_node("node10"))

    assert names(ranked(w, dict.fromkeys(w.nodes, 0))) == ["node10", "node2"]


def test_a_preferred_node_must_be_as_good_as_the_best() -> None:
    """PLC-32."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    as_good = a_primitive(w, "a", scores={n1: 5, n2: 5})
    worse = a_primitive(w, "b", scores={n1: 5, n2: 4})

    assert assign(w, as_good, n2, final=True) is n2
    assert assign(w, worse, n2, final=True) is n1


def test_balanced_compares_capacity_before_load() -> None:
    """PLC-33.2."""
    w = a_world(n1 := a_node(N1), n2 := a_node(N2))
    w.options.placement_strategy = "balanced"
    n1.free, n2.free = {"cpu": 1}, {"cpu": 4}
    n2.assigned_count = 9

    assert names(ranked(w, {n1: 0, n2: 0})) == [N2, N1]


def test_minimal_ignores_load_and_current_node() -> None:
    """PLC-33.2."""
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


def test_resource_that_must_stop_is_banned_everywhere() -> None:
    """PLC-31.8."""
    w = a_world(n1 := a_node(N1))
    vip = a_primitive(w, "vip", active=[n1])
    vip.next_role = Role.STOPPED

    assert assign(w, vip, None, final=True) is None
    assert vip.table.scores == {n1: -1_000_000}


def test_resources_are_unmanaged_if_fencing_has_no_device() -> None:
    """PLC-31.10."""
    w = a_world(a_node(N1))
    w.options.fencing_enabled = True
    vip = a_primitive(w, "vip")

    assert assign(w, vip, None, final=True) is None
    assert not vip.managed
