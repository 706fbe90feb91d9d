"""Sorting recorded operations by age (HIS-30, HIS-32)."""

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.record import (
    EQUAL,
    NEWER,
    OLDER,
    Record,
    compare,
    oldest_first,
)
from tests.unit.policy.history.builders import dashed


def entry(name: str, call: int, **more: str) -> HistoryOp:
    """Return an entry with that call-id."""
    attributes = {"id": name, "call-id": str(call)}
    return HistoryOp(attributes=attributes | dashed(more))


@pytest.mark.parametrize(
    ("a", "b", "expected"),
    [
        (entry("x", 1), entry("x", 2), EQUAL),
        (entry("x", -1), entry("y", -1), EQUAL),
        (entry("x", 1), entry("y", 2), OLDER),
        (entry("x", 3), entry("y", 2), NEWER),
        (
            entry("x", 2, last_rc_change="5"),
            entry("y", 2, last_rc_change="9"),
            OLDER,
        ),
        (
            entry("x", 9, on_node="one", last_rc_change="5"),
            entry("y", 2, on_node="two", last_rc_change="9"),
            OLDER,
        ),
        (
            entry("x", -1, transition_magic="-1:193;3:7:0:uuid"),
            entry("y", 8, transition_magic="0:0;3:5:0:uuid"),
            NEWER,
        ),
        (
            entry("x", -1, transition_magic="-1:193;3:4:0:uuid"),
            entry("y", 8, transition_magic="0:0;3:5:0:uuid"),
            OLDER,
        ),
        (
            entry("x", 8, transition_magic="0:0;3:9:0:other"),
            entry("y", -1, transition_magic="-1:193;3:4:0:uuid"),
            OLDER,
        ),
        (entry("x", -1), entry("y", 8, transition_magic="0:0;3:5:0:uuid"), EQUAL),
    ],
)
def test_age_is_compared_by_call_id_then_time_then_transition(
    a: HistoryOp, b: HistoryOp, expected: int
) -> None:
    """HIS-32."""
    assert compare(Record(a), Record(b)) == expected

    assert compare(Record(b), Record(a)) == -expected


def test_equal_entries_sort_in_reverse_document_order() -> None:
    """HIS-30."""
    first, second = entry("x", -1), entry("y", -1)

    assert [each.id for each in oldest_first([first, second])] == ["y", "x"]


def test_entry_without_on_node_counts_as_same_node() -> None:
    """`crm_simulate` does not write `on_node`."""
    probe, start = entry("probe", 1, on_node="one"), entry("start", 2)

    assert [each.id for each in oldest_first([probe, start])] == ["probe", "start"]
