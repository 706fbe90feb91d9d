"""The pure decisions of the PostgreSQL agent."""

import pytest

from clusterd.builtin_agents.postgresql.election import (
    Report,
    first_primary,
    wanted_replicas,
)
from clusterd.builtin_agents.postgresql.instance import replica_name
from clusterd.builtin_agents.postgresql.wal import (
    Lineage,
    LocalData,
    Obstacle,
    Position,
    Repair,
    choose_repair,
    timeline_ends,
)
from clusterd.ocf.replication import Record

NEW, OTHER = Report(7, 1, 100), Report(8, 1, 100)
REPLICA = Report(7, 2, 500, is_standby=True, is_managed=True)
ENDS = timeline_ends("1\t0/64\tno target\n# comment\n\n2\t0/C8\t\n", Position(4, 400))


@pytest.mark.parametrize(
    ("n1", "n2", "expected"),
    [
        (NEW, OTHER, "n1"),
        (NEW, Report(), "n1"),
        (NEW, NEW._replace(lsn=900), "n1"),
        (REPLICA, REPLICA, "n1"),
        (REPLICA, REPLICA._replace(lsn=501), "n2"),
        (REPLICA, REPLICA._replace(lsn=1, is_standby=False), "n2"),
        (NEW._replace(lsn=900), REPLICA, "n2"),
        (Report(), NEW, "the source, n1, has no database"),
        (OTHER, REPLICA, "n2 has a replicated database other than"),
        (NEW, OTHER._replace(is_used=True), "the source, n1, is empty"),
        (NEW, None, "waiting for a report of the data on n2"),
    ],
)
def test_first_primary_has_the_newest_copy_of_the_source(n1, n2, expected):
    given = {"n1": n1, "n2": n2}
    reports = {node: Report.parse(str(each)) for node, each in given.items() if each}

    node, why = first_primary("n1", given, reports)

    assert node == expected if expected in given else not node and expected in why


@pytest.mark.parametrize(
    ("streaming", "lagging", "strict", "alone"),
    [
        ("abc", "", "ab", "ab"),
        ("ab", "b", "a", "a"),
        ("b", "b", "b", ""),
        ("c", "", "c", ""),
        ("", "", "a", ""),
    ],
)
def test_synchronous_set_is_empty_only_if_allowed(streaming, lagging, strict, alone):
    record = Record(synchronous=frozenset("a"), available=frozenset("ab"))
    facts = {"peers": "abc", "streaming": streaming, "lagging": lagging}
    sets = {name: frozenset(nodes) for name, nodes in facts.items()}

    assert wanted_replicas(record, **sets, may_write_alone=False) == set(strict)
    assert wanted_replicas(record, **sets, may_write_alone=True) == set(alone)


@pytest.mark.parametrize(
    ("changes", "obstacle", "expected"),
    [
        ({}, None, Repair.NONE),
        ({"is_standby": True, "is_managed": False}, None, Repair.NONE),
        ({"is_standby": True}, Obstacle.WAL_REMOVED, Repair.COPY),
        ({"is_standby": True}, Obstacle.DIVERGED, Repair.REWIND),
        ({"is_shut_down": False}, None, Repair.REWIND),
        ({"end": Position(2, 201)}, None, Repair.REWIND),
        ({"end": Position(3, 201)}, None, Repair.REWIND),
        ({"end": Position(1, 101)}, None, Repair.KEEP_AND_COPY),
        ({"end": Position(4, 300)}, None, Repair.KEEP_AND_COPY),
        ({"end": Position(2, 201), "wrote_alone": True}, None, Repair.KEEP_AND_COPY),
        ({"is_managed": False}, None, Repair.KEEP_AND_COPY),
        ({"system": 8}, None, Repair.KEEP_AND_COPY),
    ],
)
def test_repair_destroys_only_unacknowledged_changes(changes, obstacle, expected):
    demoted = LocalData(7, Position(2, 200), False, is_shut_down=True, is_managed=True)
    lineage = Lineage(7, timeline=4, complete_from=2)

    assert (
        choose_repair(demoted._replace(**changes), lineage, ENDS, obstacle) is expected
    )


def test_similar_node_names_get_different_valid_slots():
    nodes = ["db-1", "db_1", "DB-1", "db.1", "x" * 70, "x" * 71]

    names = set(map(replica_name, nodes))

    assert len(names) == len(nodes)
    assert all(e.isidentifier() and e.islower() and len(e) < 64 for e in names)
