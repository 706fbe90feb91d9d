"""Which resource a history entry is about (HIS-10 to HIS-22)."""

from clusterd.model.score import INFINITY
from tests.unit.policy.history.builders import (
    clone,
    did,
    history,
    node,
    primitive,
    read,
    state,
)

RSC = history("rsc", did("start"))


def test_instances_are_numbered_in_the_order_nodes_are_read() -> None:
    """HIS-20: the first node gets number 0, and the history name is kept."""
    w = read([clone(primitive("rsc"))], [state("two", RSC), state("one", RSC)])

    assert w.by_id["rsc:0"].active == [node(w, "two")]
    assert w.by_id["rsc:1"].active == [node(w, "one")]
    assert w.by_id["rsc:1"].history_id == "rsc"


def test_a_second_instance_on_one_node_is_a_surplus() -> None:
    """HIS-20, HIS-22: a history from before the clone was made anonymous."""
    both = state("one", history("rsc:0", did("start")), history("rsc:1", did("start")))

    w = read([clone(primitive("rsc"))], [both, state("two")])

    assert w.by_id["rsc:0"].active == [node(w, "one")]
    assert w.by_id["rsc:1"].active == []
    assert w.by_id["rsc:2"].active == [node(w, "one")]
    assert w.by_id["rsc:2"].removed


def test_a_dead_node_does_not_spend_a_number() -> None:
    """HIS-21: if there are fewer instances than nodes and nothing waits for fencing."""
    lost = state("one", RSC, in_ccm="false", crmd="offline")
    rsc = clone(primitive("rsc", requires="quorum"), clone_max="1")

    w = read([rsc], [lost, state("two", RSC)])

    assert w.by_id["rsc:0"].active == [node(w, "two")]


def test_what_is_not_configured_is_removed() -> None:
    """HIS-14: it may run nowhere, and is stopped where it is."""
    w = read([], [state("one", history("old", did("start"))), state("two")])

    old = w.by_id["old"]

    assert old.removed
    assert old.active == [node(w, "one")]
    assert set(old.table.scores.values()) == {-INFINITY}


def test_removed_resources_can_be_left_alone() -> None:
    """HIS-14."""
    w = read(
        [],
        [state("one", history("old", did("start"))), state("two")],
        stop_orphan_resources="false",
    )

    assert not w.by_id["old"].managed


def test_a_removed_connection_brings_its_node_which_shuts_down() -> None:
    """HIS-14."""
    connection = history("far", did("start"), agent="ocf:pacemaker:remote")

    w = read([], [state("one", connection), state("two")])

    assert node(w, "far").connection is w.by_id["far"]
    assert node(w, "far").shutdown


def test_a_removed_resource_is_tied_to_what_launches_it() -> None:
    """HIS-14: a failure of it is one of its launcher."""
    inner = history("inner", did("start"), container="rsc")

    w = read([primitive("rsc")], [state("one", inner, RSC), state("two")])

    assert w.by_id["inner"].launcher is w.by_id["rsc"]
    assert w.by_id["rsc"].launched == [w.by_id["inner"]]


def test_an_entry_without_operations_says_nothing() -> None:
    """HIS-10."""
    w = read([], [state("one", history("old")), state("two")])

    assert "old" not in w.by_id


def test_a_shutdown_lock_is_read_without_operations() -> None:
    """HIS-10, HIS-95."""
    locked = history("rsc", shutdown_lock="9990")

    w = read(
        [primitive("rsc")], [state("one", locked), state("two")], shutdown_lock="true"
    )

    assert w.by_id["rsc"].lock_node is node(w, "one")
    assert w.by_id["rsc"].lock_time == 9990


def test_a_shutdown_lock_ends_with_its_limit() -> None:
    """HIS-95: the history entry is cleared."""
    locked = history("rsc", shutdown_lock="9000")

    w = read(
        [primitive("rsc")],
        [state("one", locked), state("two")],
        shutdown_lock="true",
        shutdown_lock_limit="100s",
    )

    assert w.by_id["rsc"].lock_node is None
    assert "rsc_lrm_delete_0" in w.by_id["rsc"].actions_by_key
