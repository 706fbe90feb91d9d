"""The PostgreSQL agent with real servers; `--postgresql DIR` selects their version."""

import contextlib
import shutil
import signal
import subprocess

import pytest

from tests.agents.postgresql_site import postgresql_site
from tests.compat.release import LATEST, released_tree

pytestmark = [pytest.mark.variation, pytest.mark.process, pytest.mark.light]

UNACKNOWLEDGED = ("SET synchronous_commit = local", "INSERT INTO t VALUES (0)")
TIMELINE = "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int"


@pytest.fixture
def site(bindir):
    with postgresql_site(bindir) as made:
        made.bootstrap()
        yield made


def assert_commits_wait(site):
    with pytest.raises(subprocess.TimeoutExpired):
        site.sql(
            site.primary, "SELECT pg_logical_emit_message(true, '', '')", timeout=1
        )


def lose_primary_beside_stopped_replica(site):
    """Leave n2 running without the last row, which only n1 and n3 have."""
    site.must("n2", "stop")
    site.write_wal(2)
    site.write()
    site.crash("n3")
    site.sql("n1", *UNACKNOWLEDGED)
    site.crash("n1")
    site.must("n2", "start")


@pytest.mark.in_gate
def test_lagging_replica_is_promoted_only_with_every_commit(site):
    lose_primary_beside_stopped_replica(site)

    refused = site.run("n2", "promote", timeout=8)
    assert (refused.code, site.primary) == (1, "n1")
    assert "n3 may have more commits" in refused.reason

    site.must("n3", "start")
    site.must("n2", "promote")
    site.must("n1", "start")
    site.assert_complete()
    # Both replicas were restarted, so a restore could have removed n1's last commit.
    assert len(site.kept("n1")) == 1


def test_unacknowledged_commit_of_a_crashed_primary_is_rewound(site):
    site.settle()
    site.signal("n1", signal.SIGSTOP, "walsender")
    site.sql("n1", *UNACKNOWLEDGED)
    site.crash("n1")

    site.must("n2", "promote")
    site.must("n1", "start")

    site.assert_complete()
    assert "rewinding" in site.log("n1")
    assert "copying" not in site.log("n1")


def test_forced_promotion_keeps_the_data_with_the_lost_commits(site):
    site.settle()
    lose_primary_beside_stopped_replica(site)

    site.cluster.set_available("n1", "n2", "n3", forced="n2")
    site.must("n2", "promote")
    site.must("n1", "start")
    site.must("n3", "start")

    site.rows -= 1
    site.assert_complete()
    assert [len(site.kept(each)) for each in site.ports] == [1, 0, 1]


def test_lone_primary_writes_only_if_allowed_and_then_has_no_successor(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.bootstrap()
        site.must("n2", "stop")
        assert site.run("n1", "monitor").code == 8
        assert (site.synchronous, site.cluster.replication()["connected"]) == (
            {"n2"},
            "",
        )
        assert_commits_wait(site)

        site.parameters["write_alone"] = "true"
        site.assert_complete()
        site.crash("n1")
        site.must("n2", "start")
        assert "n1 may have more" in site.run("n2", "promote", timeout=8).reason

        site.must("n1", "start", "promote")
        site.assert_complete()
        site.crash("n1")
        site.must("n2", "promote")
        site.assert_complete()


def test_servers_of_the_latest_release_are_taken_over_one_at_a_time(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.trees = dict.fromkeys(site.ports, released_tree(LATEST))
        site.bootstrap()
        remembered = f"memory-{site.directory.name}-config-n2"

        del site.trees["n2"]
        site.assert_complete()
        assert (
            site.cluster.remembered(remembered) == f"{site.data('n2')}/postgresql.conf"
        )

        site.must("n1", "demote")
        site.must("n2", "promote")
        site.assert_complete()
        del site.trees["n1"]
        site.crash("n2")
        site.must("n1", "promote")
        site.must("n2", "start")
        site.assert_complete()


def test_limits_are_raised_on_the_replicas_and_can_be_lowered_again(site):
    for value in ("40", "15"):
        site.sql("n1", f"ALTER SYSTEM SET max_connections = {value}")
        site.must("n1", "demote", "stop", "start", "promote")

        site.assert_complete()
        shown = [site.sql(each, "SHOW max_connections") for each in site.ports]
        assert shown == [value, "40", "40"]
        assert site.sql("n1", TIMELINE) == "1"


@pytest.mark.long
def test_replica_that_a_limit_has_paused_is_promoted_with_every_commit(site):
    site.sql("n1", "ALTER SYSTEM SET max_connections = 40")
    site.must("n1", "demote", "promote")
    site.must("n2", "stop")
    site.write_wal(3)
    site.write()
    assert site.sql("n3", "SELECT pg_is_wal_replay_paused()") == "t"

    site.crash("n1")
    site.must("n2", "start", "promote")

    site.assert_complete()


@pytest.mark.long
def test_paused_and_lagging_replicas_are_reported_with_the_reason(site):
    site.parameters["max_lag"] = "1s"
    site.sql("n2", "SELECT pg_wal_replay_pause()")
    site.signal("n3", signal.SIGSTOP, "walreceiver")
    site.write()

    site.await_warning("n2", "WAL replay is paused")
    site.await_warning("n1", "n3 is more than 1 s behind in receiving WAL")
    assert site.synchronous == {"n2"}

    site.crash("n1")
    site.crash("n3")
    site.must("n2", "promote")
    site.must("n3", "start")
    site.assert_complete()


@pytest.mark.long
def test_other_replication_client_acknowledges_nothing(site):
    site.must("n2", "stop")
    site.must("n3", "stop")
    site.sql(
        "n1",
        "ALTER SYSTEM SET synchronous_standby_names = '*'",
        "SELECT pg_reload_conf()",
    )
    command = [site.bindir / "pg_receivewal", "--synchronous", "-D", site.directory]
    conninfo = f"{site.conninfo('n1')} application_name=n2"
    with subprocess.Popen([*command, "-d", conninfo], user="postgres") as archiver:
        try:
            site.write()
            site.run("n1", "monitor")

            assert site.synchronous == set()
            assert_commits_wait(site)
        finally:
            archiver.kill()


@pytest.mark.long
def test_replica_whose_wal_is_gone_is_copied_and_keeps_its_configuration(site):
    site.configure("n3", "work_mem = 77kB")
    site.must("n3", "stop")
    for _ in range(6):
        site.write_wal(5)
        site.sql("n1", "CHECKPOINT")

    site.must("n3", "start")

    site.assert_complete()
    assert "copying" in site.log("n3")
    assert "replacing the contents" in site.log("n3")
    assert (site.kept("n3"), site.sql("n3", "SHOW work_mem")) == ([], "77kB")


@pytest.mark.long
def test_rewound_server_whose_wal_is_gone_is_copied(site):
    site.crash("n1")
    site.must("n2", "promote")
    for _ in range(6):
        site.write_wal(5)
        site.sql("n2", "CHECKPOINT")

    site.must("n1", "start")

    site.assert_complete()
    assert "copying" in site.log("n1")


@pytest.mark.long
def test_replica_that_is_ahead_of_the_new_primary_is_rewound(site):
    site.must("n3", "stop")
    site.settle()
    site.must("n2", "stop")
    site.run("n1", "monitor")  # It records how far n2 has come.
    site.must("n3", "start")
    site.sql("n1", *UNACKNOWLEDGED)
    site.wait("the row", lambda: site.sql("n3", "TABLE t"))
    site.crash("n1")

    site.must("n2", "start", "promote")

    site.assert_complete()
    assert "rewinding" in site.log("n3")
    assert "copying" not in site.log("n3")


@pytest.mark.long
def test_restored_primary_gets_its_commits_back_from_the_replicas(site):
    site.must("n1", "demote")
    subprocess.run(["cp", "-a", site.data("n1"), site.directory / "old"], check=True)
    site.must("n1", "promote")
    site.write_wal(2)
    site.assert_complete()
    site.crash("n1")
    shutil.rmtree(site.data("n1"))
    (site.directory / "old").rename(site.data("n1"))

    site.must("n1", "start", "promote")

    site.assert_complete()


@pytest.mark.long
def test_forced_promotion_does_not_reuse_a_timeline(site):
    site.settle()
    site.must("n3", "stop")
    site.must("n1", "demote", "stop")
    site.must("n2", "promote", "stop")

    site.cluster.set_available("n1", "n2", "n3", forced="n3")
    site.must("n3", "start", "promote")
    site.must("n1", "start")
    site.must("n2", "start")

    site.assert_complete()
    assert (site.sql("n3", TIMELINE), len(site.kept("n2"))) == ("3", 1)


@pytest.mark.long
def test_replicas_follow_across_a_timeline_that_a_failed_promotion_reserved(site):
    record = site.directory / "memory/.record"
    record.write_text(record.read_text().replace(" 1 1 0 ", " 2 1 0 "))
    site.crash("n1")

    site.must("n2", "promote")
    site.must("n1", "start")

    site.assert_complete()
    assert site.sql("n2", TIMELINE) == "3"


@pytest.mark.long
def test_unknown_data_is_kept_or_refused(bindir):
    with postgresql_site(bindir, "n1 n2 n3 n4") as site:
        site.create("n2")
        subprocess.run(["cp", "-a", site.data("n1"), site.data("n3")], check=True)
        site.data("n4").mkdir()
        (site.data("n4") / "photo").touch()
        for each in ("n4", "n3", "n2", "n1"):
            site.must(each, "start")

        site.must("n1", "promote")

        site.await_warning("n4", "is not empty, but has no database")
        site.must("n4", "stop")
        site.settle()
        assert [len(site.kept(each)) for each in site.ports] == [0, 1, 1, 0]
        assert [each.name for each in site.data("n4").iterdir()] == ["photo"]


@pytest.mark.long
def test_new_password_is_used_in_the_next_switchover(site):
    site.parameters["password"] = "another"  # noqa: S105
    for each in ("n3", "n2", "n1"):
        site.must(each, "reload-agent")
    site.settle()

    site.must("n1", "demote")
    site.must("n3", "stop")
    site.must("n2", "promote")

    site.assert_complete()
    assert "rewinding" not in site.log("n1")


@pytest.mark.long
def test_server_that_was_started_or_promoted_by_hand_fails_its_monitor(site):
    site.sql("n3", "SELECT pg_promote()")
    site.must("n2", "stop")
    options = ("-o", f"-p {site.ports['n2']}", "-l", "/dev/null")
    site.program("pg_ctl", "-D", site.data("n2"), *options, "start")

    assert [site.run(each, "monitor").code for each in ("n2", "n3")] == [1, 9]

    site.must("n2", "stop", "start")
    site.must("n3", "demote", "stop", "start")
    site.assert_complete()
    assert [len(site.kept(each)) for each in site.ports] == [0, 0, 1]


@pytest.mark.long
def test_empty_source_replaces_no_database_and_a_stop_needs_no_password(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.create("n2")
        options = ("-o", f"-p {site.ports['n2']}", "-l", "/dev/null")
        site.program("pg_ctl", "-D", site.data("n2"), *options, "start")
        site.sql("n2", "CREATE TABLE t (n int)")
        site.must("n2", "start")
        site.must("n1", "start")

        site.await_warning("n1", "the source, n1, is empty")
        assert site.cluster.to_promote() == set()

        site.parameters["source"] = "n2"
        site.must("n2", "reload-agent", "promote")
        site.assert_complete()
        del site.parameters["password"]
        site.must("n2", "stop")


@pytest.mark.long
def test_configuration_error_is_reported_and_rules_a_replica_out(site):
    site.parameters["write_alone"] = "true"
    for each in ("n1", "n2"):
        site.configure(each, "shared_bufers = 1GB")
        site.await_warning(each, "unrecognized configuration parameter")

    assert site.cluster.to_promote() == {"n1", "n3"}
    assert site.cluster.replication()["required"] == "1"


@pytest.mark.long
def test_hardened_and_busy_database_fails_over_and_rejoins(bindir):
    with postgresql_site(bindir, "n1 n2") as site, contextlib.ExitStack() as stack:
        site.configure("n1", "default_transaction_isolation = serializable")
        site.configure("n1", "max_standby_streaming_delay = -1")
        site.configure("n1", "max_standby_archive_delay = -1")
        site.configure("n1", "superuser_reserved_connections = 19")
        site.bootstrap()
        site.sql(
            "n1",
            "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC",
            "ALTER USER postgres SET default_transaction_isolation = 'read committed'",
            "CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql"
            " AS 'BEGIN PERFORM FROM t; END'",
            "CREATE EVENT TRIGGER e ON ddl_command_end EXECUTE FUNCTION f()",
        )
        site.assert_complete()

        def start_long_query():
            words = ("-c", "SELECT pg_sleep(600) FROM t", site.conninfo("n2"))
            client = subprocess.Popen([bindir / "psql", *words], user="postgres")
            stack.callback(stack.enter_context(client).kill)
            sleeps = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
            site.wait("the query", lambda: site.sql("n2", sleeps))

        start_long_query()
        site.sql("n1", "ALTER TABLE t ADD other int")
        site.crash("n1")
        site.must("n2", "promote")
        start_long_query()  # It takes the only connection that is not reserved.
        site.must("n1", "start")

        site.assert_complete()


@pytest.mark.long
def test_failed_copy_does_not_lose_the_configuration(site):
    site.configure("n1", "work_mem = 77kB")
    (site.data("n2") / "unreadable").write_text("x")
    (site.data("n2") / "unreadable").chmod(0o600)
    site.crash("n1")
    site.must("n2", "promote")
    site.must("n1", "start")
    site.await_warning("n1", "Permission denied")

    (site.data("n2") / "unreadable").unlink()

    site.assert_complete()
    assert site.sql("n1", "SHOW work_mem") == "77kB"
