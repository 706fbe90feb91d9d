"""Live migrations from node one to node two in the history (HIS-115 to HIS-119)."""

from clusterd.model.cib import HistoryOp
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    did,
    history,
    node,
    primitive,
    read,
    state,
)


def departure(rc: int = 0, call: int = 5) -> HistoryOp:
    """Return a migrate_to on node one."""
    return did(
        "migrate_to",
        rc,
        call=call,
        on_node="one",
        migrate_source="one",
        migrate_target="two",
    )


def arrival(rc: int = 0, call: int = 6) -> HistoryOp:
    """Return a migrate_from on node two."""
    return did(
        "migrate_from",
        rc,
        call=call,
        on_node="two",
        migrate_source="one",
        migrate_target="two",
    )


def remembered(
    one: list[HistoryOp], two: list[HistoryOp]
) -> tuple[World, Resource, list[str]]:
    """Return world, resource and the names of its active nodes."""
    w = read(
        [primitive("rsc", allow_migrate="true")],
        [state("one", history("rsc", *one)), state("two", history("rsc", *two))],
    )
    rsc = w.by_id["rsc"]
    return w, rsc, [each.name for each in rsc.active]


STARTED = did("start", call=2, on_node="one")
PROBED = did("monitor", 7, call=1, on_node="two")


def test_migrate_to_alone_is_partial_migration() -> None:
    """HIS-117."""
    w, rsc, active = remembered([STARTED, departure()], [PROBED])

    assert sorted(active) == ["one", "two"]
    assert (rsc.partial_source, rsc.partial_target) == (node(w, "one"), node(w, "two"))
    assert not rsc.failed


def test_migration_without_stop_leaves_dangling_source() -> None:
    """HIS-117."""
    w, rsc, active = remembered([STARTED, departure()], [PROBED, arrival()])

    assert active == ["two"]
    assert rsc.dangling == [node(w, "one")]


def test_complete_migration_is_active_only_on_target() -> None:
    """HIS-117."""
    stopped = did("stop", call=7, on_node="one")

    _, rsc, active = remembered([STARTED, departure(), stopped], [PROBED, arrival()])

    assert active == ["two"]
    assert rsc.dangling == []
    assert not rsc.failed


def test_cleaned_target_is_not_assumed_active() -> None:
    """HIS-117."""
    _, rsc, active = remembered([STARTED, departure()], [])

    assert active == ["one"]
    assert rsc.partial_target is None
    assert not rsc.failed


def test_later_stop_on_target_forces_recovery() -> None:
    """HIS-117."""
    stopped = did("stop", call=9, on_node="two")

    _, rsc, active = remembered([STARTED, departure()], [PROBED, stopped])

    assert active == ["one"]
    assert rsc.must_stop
    assert not rsc.migratable


def test_failed_migrate_to_is_active_on_both_nodes() -> None:
    """HIS-118."""
    _, rsc, active = remembered([STARTED, departure(1)], [PROBED])

    assert sorted(active) == ["one", "two"]
    assert rsc.failed


def test_failed_migrate_to_with_unknown_target_dangles() -> None:
    """HIS-118."""
    w, rsc, active = remembered([STARTED, departure(1)], [])

    assert active == ["one"]
    assert rsc.dangling == [node(w, "one")]


def test_failed_migrate_from_is_active_on_both_nodes() -> None:
    """HIS-119."""
    _, rsc, active = remembered([STARTED, departure()], [PROBED, arrival(1)])

    assert sorted(active) == ["one", "two"]
    assert rsc.role is Role.STARTED
    assert rsc.failed


def test_migration_without_endpoints_is_ignored() -> None:
    """HIS-115."""
    nameless = did("migrate_to", call=5, on_node="one")

    _, rsc, active = remembered([STARTED, nameless], [PROBED])

    assert active == ["one"]
    assert rsc.partial_source is None
