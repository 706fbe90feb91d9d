"""Commands that would take the promoted role from a primary whose replicas lag."""

import pytest

from clusterd.model.replication import ReplicationRecord
from clusterd.state.activity import promoted_nodes
from clusterd.state.command import ReportReplication
from tests.unit.api.databases import PLAIN, cluster, run

OVERRIDE = "--override outdated"


def recorded(synchronous, connected):
    backend = cluster(PLAIN)
    record = ReplicationRecord(
        clone="dbs",
        agent="ocf:clusterd:Stateful",
        revision=1,
        primary="n1",
        synchronous=synchronous,
        copies=max(1, len(synchronous)),
        connected=connected,
        required=0,
    )
    backend.commit(ReportReplication(node="n1", record=record, wall=0.0))
    assert backend.state().status.replication_of("dbs") == record
    return backend


def primaries(backend):
    backend.settle()
    state = backend.state()
    return list(promoted_nodes(state.configuration.top_of("dbs"), state))


@pytest.mark.parametrize("command", ["standby n1", "move dbs", "move dbs n2"])
@pytest.mark.parametrize(
    ("synchronous", "connected"), [((), ("n2", "n3")), (("n2", "n3"), ())]
)
def test_command_is_refused_while_no_replica_keeps_up(
    command, synchronous, connected, tmp_path
):
    backend = recorded(synchronous, connected)

    (result,) = run(backend, tmp_path, f"{command} --yes")

    assert result.code
    assert OVERRIDE in " ".join(result.stderr.split())
    assert primaries(backend) == ["n1"]


def test_only_a_current_replica_that_stays_counts(tmp_path):
    backend = recorded(("n2", "n3"), ("n2",))
    commands = (
        "standby n1 n2",
        "move dbs n3",
        "standby n3",
        "standby n1",
        "move dbs n2",
    )

    results = run(backend, tmp_path, *(f"{each} --dry-run" for each in commands))

    assert [each.code == 10 for each in results] == [False, False, True, True, True]


def test_override_moves_the_role_to_a_lagging_replica(tmp_path):
    backend = recorded(("n2", "n3"), ())

    (result,) = run(backend, tmp_path, f"move dbs n3 {OVERRIDE} --yes")

    assert (result.code, primaries(backend)) == (0, ["n3"])


def test_wait_fails_if_its_demotion_has_left_no_primary(tmp_path):
    backend = recorded((), ())
    commands = ("standby n1 --override last-home", "standby n2", "online n1")

    drained, other, back = run(backend, tmp_path, *(f"{e} -y --wait" for e in commands))

    message = " ".join(drained.stderr.split())
    assert drained.code
    assert "clusterctl online n1" in message
    assert OVERRIDE in message
    assert (other.code, back.code, primaries(backend)) == (0, 0, ["n1"])
