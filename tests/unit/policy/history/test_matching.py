"""Matching history entries to resources (HIS-10 to HIS-22)."""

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
    """HIS-20."""
    w = read([clone(primitive("rsc"))], [state("two", RSC), state("one", RSC)])

    assert w.by_id["rsc:0"].active == [node(w, "two")]
    assert w.by_id["rsc:1"].active == [node(w, "one")]
    assert w.by_id["rsc:1"].history_id == "rsc"


def test_second_instance_on_one_node_is_surplus() -> None:
    """HIS-20, HIS-22: the history predates making the clone anonymous."""
    both = state("one", history("rsc:0", did("start")), history("rsc:1", did("start")))

    w = read([clone(primitive("rsc"))], [both, state("two")])

    assert w.by_id["rsc:0"].active == [node(w, "one")]
    assert w.by_id["rsc:1"].active == []
    assert w.by_id["rsc:2"].active == [node(w, "one")]
    assert w.by_id["rsc:2"].removed


def test_lost_node_does_not_take_instance_number() -> None:
    """HIS-21."""
    lost = state("one", RSC, in_ccm="false", crmd="offline")
    rsc = clone(primitive("rsc", requires="quorum"), clone_max="1")

    w = read([rsc], [lost, state("two", RSC)])

    assert w.by_id["rsc:0"].active == [node(w, "two")]


def test_unconfigured_resource_is_removed_and_banned() -> None:
    """HIS-14."""
    w = read([], [state("one", history("old", did("start"))), state("two")])

    old = w.by_id["old"]

    assert old.removed
    assert old.active == [node(w, "one")]
    assert set(old.table.scores.values()) == {-INFINITY}


def test_removed_resource_is_unmanaged_if_stopping_is_disabled() -> None:
    """HIS-14."""
    w = read(
        [],
        [state("one", history("old", did("start"))), state("two")],
        stop_orphan_resources="false",
    )

    assert not w.by_id["old"].managed


def test_removed_connection_creates_node_that_shuts_down() -> None:
    """HIS-14."""
    connection = history("far", did("start"), agent="ocf:pacemaker:remote")

    w = read([], [state("one", connection), state("two")])

    assert node(w, "far").connection is w.by_id["far"]
    assert node(w, "far").shutdown


def test_removed_resource_is_linked_to_its_launcher() -> None:
    """HIS-14."""
    inner = history("inner", did("start"), container="rsc")

    w = read([primitive("rsc")], [state("one", inner, RSC), state("two")])

    assert w.by_id["inner"].launcher is w.by_id["rsc"]
    assert w.by_id["rsc"].launched == [w.by_id["inner"]]


def test_entry_without_operations_is_ignored() -> None:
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


def test_expired_shutdown_lock_is_deleted() -> None:
    """HIS-95."""
    locked = history("rsc", shutdown_lock="9000")

    w = read(
        [primitive("rsc")],
        [state("one", locked), state("two")],
        shutdown_lock="true",
        shutdown_lock_limit="100s",
    )

    assert w.by_id["rsc"].lock_node is None
    assert "rsc_lrm_delete_0" in w.by_id["rsc"].actions_by_key
