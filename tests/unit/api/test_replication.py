"""The replication record in the API, in `clusterd_replication` and in the status."""

from dataclasses import replace

import pytest

from clusterd.model.attribute import VALUE_MAX
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.state.command import Record, SetHold, StartMove
from clusterd.state.formats import FORMAT_4
from clusterd.views.status import status_document
from tests.unit.api.databases import PLAIN, TEXT, cluster
from tests.unit.tools.calls import call

MONITORED = """\
resources:
  db:
    agent: clusterd:Stateful
    operations:
      monitor: [{interval: 2s, role: promoted}, {interval: 3s, role: unpromoted}]
clones: {dbs: {resource: db, promotable: true}}
"""
READ = "clusterd_replication"
STORE = f"{READ} revision=0 primary=n1"


def read(folder, backend):
    code, output, _ = call(folder, READ, backend=backend)
    assert code == 0
    return dict(each.split("=", 1) for each in output.splitlines())


def recorded(folder, fields):
    backend = cluster(MONITORED)
    assert call(folder, f"{STORE} {fields}", backend=backend) == (0, "", "")
    return backend


def health(backend):
    status = status_document(backend.state(), backend.live(), backend.wall)
    kinds = [each["kind"] for each in status["problems"]]
    return status["health"], "resource-commits-blocked" in kinds


def test_clone_without_a_record_has_revision_0(tmp_path):
    found = read(tmp_path, cluster(PLAIN))

    assert (found["revision"], found["primary"], found["synchronous"]) == ("0", "", "")


def test_tool_prints_what_it_has_stored(tmp_path):
    fields = "'synchronous=n3 n2' copies=2 connected=n2 required=0 'data=a=1 b'"

    assert read(tmp_path, recorded(tmp_path, fields)) == {
        "revision": "1",
        "primary": "n1",
        "synchronous": "n2 n3",
        "copies": "2",
        "connected": "n2",
        "required": "0",
        "data": "a=1 b",
        "outdated": "",
        "available": "n1 n2 n3",
        "forced": "",
        "moves": "0",
    }


def test_lost_and_standby_nodes_are_not_available(tmp_path):
    backend = cluster(PLAIN)
    backend.commit(SetHold(hold=Hold(kind=HoldKind.STANDBY, node="n2")))
    backend.lose("n3")

    assert read(tmp_path, backend)["available"] == "n1"


def test_target_of_an_overriding_move_is_forced(tmp_path):
    backend = cluster(PLAIN)
    move = Move(resource="dbs", node="n2", source=None, accepts_outdated=True)
    backend.commit(StartMove(move=move))

    printed = read(tmp_path, backend)
    assert (printed["forced"], printed["moves"]) == ("n2", "1")


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ("revision=1", "has changed meanwhile"),
        ("primary=n2", "n1 is not the primary of dbs"),
        ("synchronous=n1", "must not name the primary"),
        ("synchronous=n2 copies=2", "`copies` must be between"),
        ("copies=0", "`copies` must be between"),
        ("required=-1", "not a valid field"),
        ("forced=n2", "not a valid field"),
        ("'data=a\nb'", "not a valid field"),
        pytest.param(f"data={'x' * (VALUE_MAX + 1)}", "at most", id="long data"),
    ],
)
def test_invalid_record_is_refused(fields, message, tmp_path):
    backend = cluster(PLAIN)

    code, _, error = call(tmp_path, f"{STORE} {fields}", backend=backend)

    assert code != 0
    assert message in error
    assert backend.state().status.replications == ()


@pytest.mark.parametrize("line", [READ, STORE])
def test_record_needs_a_single_primary_and_a_finalized_upgrade(line, tmp_path):
    several, old = cluster(TEXT % "promotable: true, promoted-max: 2"), cluster(PLAIN)
    old.replicated = replace(old.replicated, format=FORMAT_4)

    assert "with one primary" in call(tmp_path, line, backend=several)[2]
    assert "finaliz" in call(tmp_path, line, backend=old)[2]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ("synchronous=n2 connected=n2", ("OK", False)),
        ("synchronous=n2", ("FAILED", True)),
        ("synchronous=n2 connected=n2 required=2", ("FAILED", True)),
        ("required=0", ("DEGRADED", False)),
    ],
)
def test_health_is_failed_while_commits_do_not_return(fields, expected, tmp_path):
    backend = recorded(tmp_path, fields)
    backend.wall += 600.0  # Replicas get time to connect after a promotion.

    assert health(backend) == expected


def test_loss_of_the_connected_replica_shows_before_the_agent_reports_it(tmp_path):
    backend = recorded(tmp_path, "synchronous=n2 connected=n2")
    backend.wall += 600.0

    backend.lose("n2")

    assert health(backend) == ("FAILED", True)


@pytest.mark.parametrize(
    ("reason", "expected"),
    [("in progress: copying the database", False), ("copy it by hand", True)],
)
def test_blocked_commits_are_planned_only_until_the_replicas_need_an_operator(
    reason, expected, tmp_path
):
    backend = recorded(tmp_path, "synchronous=n2")
    assert not health(backend)[1]

    for node in ("n2", "n3"):
        (monitor,) = backend.state().status.of(node, "db").recurring.values()
        result = OperationResult(
            operation_id=monitor.operation_id,
            node=node,
            instance=monitor.instance,
            operation="monitor",
            interval=monitor.interval,
            outcome=Outcome.DONE,
            code=ExitCode(190),
            reason=reason,
            finished_wall=backend.wall,
        )
        backend.commit(Record(results=(result,)))

    assert health(backend)[1] == expected
