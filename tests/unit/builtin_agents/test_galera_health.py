"""What a Galera server that commits nothing waits for; the states are MariaDB's."""

import pytest

from clusterd.builtin_agents.galera.health import (
    DONATING,
    Thread,
    explain_stall,
    find_refusal,
    is_writer,
)

DELETING = "Delete_rows_log_event::ha_delete_row()"


def explain(state, applier, *clients, queue=20, moving="", working="", is_donor=False):
    """Let the counters `moving` change, and the threads of user `working` compute."""
    status = {
        "wsrep_local_state_comment": state,
        "wsrep_local_recv_queue": str(queue),
        "wsrep_flow_control_active": "true",
    }
    threads = [Thread("system user", 9, applier, "")]
    threads += [Thread("shop", 9, each, "") for each in clients]
    return explain_stall(
        status,
        threads,
        stalled={"commits", "log", "pages", "syncs"} - set(moving.split()),
        has_worked=lambda watched: any(each.user == working for each in watched),
        is_donor=is_donor,
    )


@pytest.mark.parametrize(
    "states",
    [
        ("Donor/Desynced", "After apply log event", "Waiting for backup lock"),
        ("Donor/Desynced", "wsrep applier committed", "Waiting for certification"),
        ("Synced", "Waiting for table metadata lock"),
        ("Synced", "Waiting to execute in isolation"),
    ],
)
def test_locks_of_a_backup_are_not_taken_for_a_hung_server(states):
    outage = explain(*states)

    assert ("lock" in outage.why, outage.is_certain) == (True, False)


def test_server_whose_applier_waits_for_no_lock_is_hung():
    assert explain("Synced", "Commit", "Waiting for table metadata lock").is_certain


@pytest.mark.parametrize("moving", ["log", "log syncs", "pages", "syncs"])
def test_applier_that_makes_innodb_write_is_not_hung(moving):
    assert explain("Synced", DELETING, moving=moving) is None


def test_applier_that_only_reads_is_not_hung():
    assert explain("Synced", DELETING, working="system user") is None


def test_only_a_client_that_commits_counts_as_work():
    assert explain("Synced", "", "Commit", queue=0, working="shop") is None
    assert explain("Synced", DELETING, "Sending data", working="shop").is_certain


def test_new_clients_that_write_the_redo_log_hide_no_hung_commit():
    outage = explain("Synced", "", "Writing to binlog", queue=0, moving="log syncs")

    assert outage.is_certain


def test_commits_wait_for_a_schema_change_although_it_makes_progress():
    outage = explain("Synced", "copy to tmp table", moving="log")

    assert (outage.why, outage.is_certain) == (
        "commits wait for a schema change",
        False,
    )


def test_donor_whose_clients_wait_for_its_lock_does_not_serve():
    def outage(client):
        return explain("Donor/Desynced", "", client, is_donor=True)

    assert outage("") is None
    assert outage("Waiting to execute in isolation").why == DONATING


@pytest.mark.parametrize(
    ("configured", "is_certain"),
    [
        ("FALSE", True),
        ("OFF", True),
        ("TRUE", False),
        ("ON", False),
        ("NO_LOCK", False),
    ],
)
def test_read_only_in_the_option_file_is_no_reason_to_restart(configured, is_certain):
    outage = find_refusal({"read_only": "ON"}, {"read-only": configured}.get)

    assert outage.is_certain == is_certain


def test_writer_is_the_member_that_made_the_latest_commits():
    own_total_views = [(0, 1, 1), (2, 3, 1), (2, 3, 1), (2, 4, 2), (2, 5, 2), (2, 5, 2)]
    names = ("wsrep_replicated", "wsrep_last_committed", "wsrep_cluster_conf_id")
    seen, sample = [False], ""

    for values in own_total_views:
        status = dict(zip(names, map(str, values), strict=True))
        found, sample = is_writer(sample, status, was_writer=seen[-1])
        seen.append(found)

    assert seen[1:] == [False, True, True, True, False, False]
