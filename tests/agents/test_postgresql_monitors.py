"""What the PostgreSQL agent's monitors notice before and instead of an outage."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

import pytest

from clusterd.builtin_agents.postgresql.installation import find_installation
from clusterd.ocf.faults import IN_PROGRESS, NO_FAILOVER, NOT_SERVING
from tests.agents.delayed_syncs import wrap_program
from tests.agents.postgresql_site import postgresql_site

pytestmark = [pytest.mark.variation, pytest.mark.process, pytest.mark.light]

FAILED_PROMOTED = 9
BUSY_SECONDS = 600


@pytest.fixture
def site(bindir):
    with postgresql_site(bindir) as made:
        made.bootstrap()
        yield made


@contextlib.contextmanager
def clients(site, node, statement, count=1):
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            command = [site.bindir / "psql", "-Xqc", statement, site.conninfo(node)]
            client = stack.enter_context(subprocess.Popen(command, user="postgres"))
            stack.callback(client.kill)
        yield


def reload(site, node, line):
    site.configure(node, line)
    site.must(node, "reload-agent")


def other_programs(site):
    """Give the agent a directory with all programs but `postgres`, and return it."""
    (other := site.directory / "bin").mkdir()
    for each in site.bindir.glob("p[gs][_q]*"):
        (other / each.name).symlink_to(each)
    site.parameters["bindir"] = str(other)
    return other


def require_version(bindir, major):
    printed = subprocess.check_output([bindir / "postgres", "--version"], text=True)
    if int(re.search(r"\d+", printed)[0]) < major:
        pytest.skip(f"needs --postgresql with version {major} or later")


def await_failure(site):
    site.wait("the failure", lambda: site.run("n1", "monitor").code == FAILED_PROMOTED)


def test_replica_that_rejects_the_agent_streams_and_is_reported_at_once(site):
    rules = site.data("n3") / "pg_hba.conf"
    original = rules.read_text()
    rules.write_text("host app app 192.0.2.0/24 scram-sha-256\n")
    site.must("n3", "stop")

    site.must("n3", "start")

    reason = site.run("n3", "monitor").reason
    assert reason.startswith(f"{NO_FAILOVER}pg_hba.conf must let the server's account")
    streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
    site.wait("both replicas", lambda: site.sql("n1", streaming) == "2")
    assert site.run("n3", "reload-agent").code == 1

    rules.write_text(original)
    site.must("n3", "reload-agent")
    site.settle()

    site.signal("n3", signal.SIGSTOP, "startup")  # It would start another receiver.
    site.signal("n3", signal.SIGTERM, "walreceiver")
    site.wait("the report", lambda: "not streaming from n1" in site.rehearse("n3"))
    site.backdate("n3", "apart", "False")
    assert not site.rehearse("n3").startswith(IN_PROGRESS)
    site.backdate("n3", "apart", "True")  # As if it had streamed until now.
    assert site.rehearse("n3").startswith(f"{IN_PROGRESS}not streaming from n1")
    site.signal("n3", signal.SIGCONT, "startup")


def test_monitors_report_what_a_failover_or_a_restart_would_meet(site):
    assert [site.rehearse(each) for each in site.ports] == ["", "", ""]
    rules = site.data("n3") / "pg_hba.conf"
    original = rules.read_text()

    rules.write_text(original.replace("scram-sha-256", "reject"))
    site.sql("n3", "SELECT pg_reload_conf()")
    assert site.rehearse("n2").startswith(f"{NO_FAILOVER}cannot query n3")

    rules.write_text(f"{original}host all all 192.0.2.0/24 trust\n")
    reload(site, "n3", "shared_buffers = 5MB\nmax_slot_wal_keep_size = 20MB")
    assert site.rehearse("n2") == ""
    assert "pg_hba.conf on n3 has other rules" in site.rehearse("n1")
    assert site.rehearse("n3") == "a restart is needed for shared_buffers"

    site.settle()
    assert site.run("n3", "report").stdout.splitlines()[:5] == [
        *("role=replica", "timeline=1", "lag=0 B", "synchronous=yes"),
        "pending restart=shared_buffers",
    ]

    assert site.run("n1", "validate-all", level=10).code == 0
    members = site.parameters["members"]
    site.parameters["members"] = members.replace("n3=127.0.0.1", "n3=no..name")
    assert "known for no..name" in site.run("n1", "validate-all", level=10).reason
    site.parameters |= {"members": members, "bindir": "/missing"}
    assert "/missing" in site.run("n1", "validate-all", level=10).reason


def test_mistake_in_the_rules_is_reported_with_its_file(bindir):
    with postgresql_site(bindir, "n1", write_alone="true") as site:
        site.bootstrap()
        rules = site.data("n1") / "pg_hba.conf"
        text, wrong = rules.read_text(), rules
        if int(site.sql("n1", "SHOW server_version_num")) >= 160000:
            wrong = rules.with_name("more.conf")
            rules.write_text(f"{text}include more.conf\n")

        wrong.write_text(f"\n\noops\n{text}")

        assert f"it could not restart: {wrong}:3: " in site.rehearse("n1")


def test_logical_slot_is_reported_before_and_after_a_switchover(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.configure("n1", "wal_level = logical")
        site.bootstrap()
        site.sql("n1", "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")

        assert "would lose the logical replication slots: feed" in site.rehearse("n1")
        site.parameters["warn_logical_slots"] = "no"
        assert [site.rehearse(each) for each in site.ports] == ["", ""]

        site.must("n1", "demote")
        site.must("n2", "promote")
        site.settle()

        assert "unused logical replication slots: feed" in site.rehearse("n1")
        site.sql("n1", "SELECT pg_drop_replication_slot('feed')")
        assert site.rehearse("n1") == ""


def test_failover_slot_survives_switchovers(bindir):
    require_version(bindir, 17)
    with postgresql_site(bindir, "n1 n2") as site:
        site.configure("n1", "wal_level = logical\nhot_standby_feedback = on")
        site.bootstrap()
        slot = "'feed', 'test_decoding', failover => true"
        site.sql("n1", f"SELECT pg_create_logical_replication_slot({slot})")
        assert "turn on `sync_replication_slots`" in site.rehearse("n1")
        for each in site.ports:
            reload(site, each, "sync_replication_slots = on")
        changes = "SELECT data FROM pg_logical_slot_get_changes('feed', NULL, NULL)"

        def is_synchronized():
            site.sql(site.primary, "SELECT pg_log_standby_snapshot()", changes)
            return not any(map(site.rehearse, site.ports))

        for successor in ("n2", "n1"):
            site.wait("the slot on the replica", is_synchronized)
            site.write()
            site.must(site.primary, "demote")
            site.must(successor, "promote")
            site.settle()

            assert "table public.t: INSERT" in site.sql(successor, changes)


def test_servers_replicate_without_the_cluster_and_return_to_it(bindir):
    """Follow the how-to, after two nodes have been drained in turn."""
    with postgresql_site(bindir, "n1 n2", password="plain") as site:  # noqa: S106
        site.bootstrap()
        site.write()
        site.must("n1", "demote", "stop")
        site.must("n2", "promote", "demote", "stop")
        source = f"host=127.0.0.1 port={site.ports['n2']} user=clusterd password=plain"
        settings = {
            "n2": "synchronous_standby_names = '*'",
            "n1": f"primary_conninfo = '{source}'",
        }

        (site.data("n1") / "standby.signal").touch()
        for node, line in settings.items():
            with (site.data(node) / "postgresql.auto.conf").open("a") as file:
                file.write(f"{line}\n")
            options = ("-o", f"-p {site.ports[node]}", "-l", site.data(node) / "log")
            site.program("pg_ctl", "start", "-D", site.data(node), *options)
        site.write()
        for node in settings:
            site.program("pg_ctl", "stop", "-D", site.data(node))

        for node in settings:
            site.must(node, "start")
        site.must("n2", "promote")
        site.assert_complete()


@pytest.mark.parametrize(
    "updated",
    [
        "n2 n3",
        pytest.param("n1", marks=pytest.mark.long),
        pytest.param("n1 n2 n3", marks=pytest.mark.long),
    ],
)
def test_failover_works_at_any_moment_of_a_change_of_the_password(site, updated):
    site.parameters["password"] = "another"  # noqa: S105
    site.signal("n2", signal.SIGSTOP, "walreceiver")  # n2 must get WAL from n3.
    site.write()
    for each in updated.split():
        site.run(each, "monitor")
    site.crash("n1")
    site.signal("n2", signal.SIGTERM, "walreceiver")
    site.signal("n2", signal.SIGCONT)

    site.must("n2", "promote")

    site.must("n1", "start")
    site.assert_complete()


@pytest.mark.long
def test_primary_repairs_the_role(site):
    site.sql(
        "n1", "ALTER ROLE clusterd PASSWORD 'x'", "REVOKE pg_monitor FROM clusterd"
    )

    site.wait("the repair", lambda: not any(map(site.rehearse, site.ports)))

    site.crash("n1")
    site.must("n2", "promote")
    site.assert_complete()


@pytest.mark.long
def test_replica_listens_at_its_own_address(bindir):
    with postgresql_site(bindir) as site:
        members = site.parameters["members"]
        site.parameters["members"] = members.replace("n3=127.0.0.1", "n3=127.0.0.3")
        site.bootstrap()

        assert [site.rehearse(each) for each in site.ports] == ["", "", ""]
        assert site.sql("n3", "SHOW listen_addresses") == "127.0.0.1,127.0.0.3"


@pytest.mark.long
def test_alter_system_stays_allowed(site):
    if int(site.sql("n1", "SHOW server_version_num")) >= 170000:
        for each in site.ports:
            reload(site, each, "allow_alter_system = off")
    site.crash("n1")

    site.must("n2", "promote")

    site.assert_complete()


@pytest.mark.long
def test_primary_continues_alone_although_all_connections_are_in_use(bindir):
    with postgresql_site(bindir, "n1 n2", write_alone="true") as site:
        site.bootstrap()
        site.crash("n2")
        with clients(site, "n1", "INSERT INTO t VALUES (1)", count=20):
            site.wait("the limit", lambda: site.waiting_commits("n1") == 20)

            site.run("n1", "monitor")

            site.wait("the commits", lambda: site.waiting_commits("n1") == 0)
        site.rows = 20
        site.assert_complete()


@pytest.mark.long
def test_primary_that_refuses_or_delays_its_clients_is_not_serving(site):
    with clients(site, "n1", "SELECT pg_sleep(90)", count=20):
        site.await_warning("n1", f"{NOT_SERVING}new clients are refused")
    site.signal("n1", signal.SIGTERM, "SELECT")

    for each in ("n2", "n3"):
        site.signal(each, signal.SIGSTOP, "walreceiver")
    with clients(site, "n1", "INSERT INTO t VALUES (1)"):
        site.await_warning("n1", f"{NOT_SERVING}commits wait for a replica")
    site.wait("the replica's failure", lambda: site.run("n2", "monitor").code == 1)
    assert "its WAL receiver" in site.run("n2", "monitor").reason
    for each in ("n2", "n3"):
        site.signal(each, signal.SIGCONT)

    site.sql("n1", "ALTER DATABASE postgres SET default_transaction_read_only = on")
    assert "read_only" not in site.rehearse("n1")
    reload(site, "n1", "default_transaction_read_only = on")
    site.await_warning("n1", f"{NOT_SERVING}`default_transaction_read_only`")


@pytest.mark.long
def test_primary_whose_crash_recovery_lasts_leaves_the_role_to_a_replica(site):
    site.write()
    site.settle()
    # The recovery reads this file, and so waits for a writer.
    os.mkfifo(pipe := site.data("n1") / "pg_logical/replorigin_checkpoint.new")
    shutil.chown(pipe, "postgres")
    pipe = pipe.replace(pipe.with_suffix(""))
    site.signal("n1", signal.SIGKILL, "checkpointer")

    await_failure(site)
    site.must("n1", "demote", "stop", "start")

    assert site.cluster.to_promote() == {"n2", "n3"}
    pipe.unlink()
    site.must("n2", "promote")
    site.assert_complete()


@pytest.mark.long
def test_primary_whose_commits_wait_for_suspended_senders_fails_its_monitor(site):
    site.signal("n1", signal.SIGSTOP, "walsender")

    with clients(site, "n1", "INSERT INTO t VALUES (1)"):
        await_failure(site)

        assert "its WAL sender" in site.run("n1", "monitor").reason


@pytest.mark.long
def test_suspended_postmaster_fails_its_monitor(site):
    site.signal("n1", signal.SIGSTOP, "bin/postgres")

    await_failure(site)

    site.must("n1", "demote", "stop", "start")
    site.must("n2", "promote")
    site.assert_complete()


@pytest.mark.long
def test_primary_whose_monitor_waits_for_a_lock_keeps_running(site):
    hold = "BEGIN; LOCK pg_authid; SELECT pg_sleep(90)"
    with clients(site, "n1", hold):
        site.await_warning("n1", "no response")

        assert site.codes("n1", 2) == {191}
        assert site.run("n1", "monitor").reason.startswith(NOT_SERVING)


@pytest.mark.long
def test_no_server_is_ended_when_all_disks_hang_or_when_they_resume(bindir):
    with postgresql_site(bindir) as site, contextlib.ExitStack() as stack:
        home = wrap_program(bindir / "postgres", other_programs(site)).parent
        site.bootstrap()
        for each in site.ports:
            reload(site, each, "fsync = on")
        site.assert_complete()
        (hang := home / "hang").touch()
        stack.callback(hang.unlink, missing_ok=True)
        stack.enter_context(clients(site, "n1", "INSERT INTO t VALUES (1)"))

        site.await_warning("n1", "no other server could do better")
        assert [site.codes(each) for each in ("n2", "n3")] == [{0}, {0}]

        threading.Timer(4.0, hang.unlink).start()  # While it tests the replicas' disks.
        assert site.run("n1", "monitor").code == 191
        site.rows += 1
        site.assert_complete()


@pytest.mark.long
def test_error_in_the_log_of_the_collector_is_reported(site):
    site.configure("n2", "logging_collector = on")
    site.must("n2", "stop")
    with (site.data("n2") / "pg_hba.conf").open("a") as file:
        file.write("oops\n")

    started = site.run("n2", "start")

    assert "could not load" in started.reason


@pytest.mark.long_except("wal")
@pytest.mark.parametrize("part", ["", "pg_wal"], ids=["all", "wal"])
def test_primary_whose_disk_hangs_is_replaced_and_rejoins_later(site, part):
    image, disk = site.directory / "disk.img", site.directory / "disk"
    site.must("n1", "demote", "stop")
    script = """
        truncate -s 400M "$1"; mkfs.ext4 -q "$1"; mkdir "$2"; mount -o loop "$1" "$2"
        mv "$3" "$2/files"; ln -s "$2/files" "$3"
    """
    words = (image, disk, site.data("n1") / part)
    subprocess.run(["sh", "-ec", script, "sh", *words], check=True)
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["umount", "--lazy", disk], check=True)
        site.must("n1", "start", "promote")
        site.assert_complete()
        subprocess.run(["fsfreeze", "--freeze", disk], check=True)
        try:
            stack.enter_context(clients(site, "n1", "INSERT INTO t VALUES (1)"))
            await_failure(site)
            if part:  # Otherwise the monitor's query may hang too.
                assert "commits wait for the disk" in site.run("n1", "monitor").reason

            site.must("n1", "demote", "stop", "start")
            site.must("n2", "promote")

            site.write()
            site.await_warning("n1", "does not respond")
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", disk], check=True)
        site.assert_complete()


@pytest.mark.in_gate
def test_data_directory_is_found_in_an_included_file(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        config = site.directory / "postgresql.conf"
        config.write_text("data_directory = '/former'\ninclude 'moved.conf'\n")
        config.with_name("moved.conf").write_text(
            f"data_directory = '{site.data('n1')}'"
        )

        found = find_installation("", str(config), str(bindir), "postgres")

        assert found.data == site.data("n1")


@pytest.mark.in_gate
def test_data_directory_of_suse_need_not_exist(bindir):
    code = (
        "from clusterd.builtin_agents.postgresql.installation import *;"
        f"print(find_installation('', '', '{bindir}', 'postgres').datadir)"
    )
    script = (
        "mount -t tmpfs none /etc/postgresql; mount -t tmpfs none /var/lib;"
        'mkdir /var/lib/pgsql; exec "$@"'
    )
    command = ["unshare", "-m", "sh", "-ec", script, "sh", sys.executable, "-c", code]

    assert subprocess.check_output(command, text=True) == "/var/lib/pgsql/data\n"


@pytest.mark.long
def test_member_with_another_major_version_gets_no_copy(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.bootstrap()
        site.must("n2", "stop")
        shutil.rmtree(site.data("n2"))
        other = other_programs(site)
        (other / "postgres").write_text("#!/bin/sh\necho 'postgres (PostgreSQL) 99.1'")
        (other / "postgres").chmod(0o755)

        site.must("n2", "start")

        site.await_warning("n2", "has version 99")
        assert not site.data("n2").exists()


@pytest.mark.long
def test_busy_servers_with_slow_syncs_neither_fail_nor_stop_serving(bindir):
    with postgresql_site(bindir) as site, contextlib.ExitStack() as stack:
        home = wrap_program(bindir / "postgres", other_programs(site)).parent
        site.configure(
            "n1", "fsync = on\nmax_connections = 40\ncheckpoint_timeout = 60"
        )
        site.bootstrap()
        site.program("pgbench", "-iq", site.conninfo("n1"))
        site.settle()
        (home / "slow").touch()
        stack.callback((home / "slow").unlink)
        for script in ("simple-update", "select-only"):  # The second saturates the CPU.
            words = ("-n", "-c8", f"-T{2 * BUSY_SECONDS}", f"-b{script}")
            command = [bindir / "pgbench", *words, site.conninfo("n1")]
            load = stack.enter_context(subprocess.Popen(command, user="postgres"))
            stack.callback(load.kill)

        end, seen = time.monotonic() + BUSY_SECONDS, set()
        while time.monotonic() < end:
            results = (site.run(each, "monitor") for each in site.ports)
            seen |= {(each.code, each.reason) for each in results}
            time.sleep(2)

        assert {code for code, _ in seen} <= {0, 8, 190, 191}, seen
        assert not any(NOT_SERVING in reason for _, reason in seen), seen
        assert int(site.sql("n1", "SELECT count(*) FROM pgbench_history")) > 100


def test_node_check_names_a_database_that_cannot_be_set_aside(bindir):
    with postgresql_site(bindir) as site:
        site.create("n2")
        assert site.run("n2", "validate-all", level=10).code == 0

        for node in ("n1", "n2"):
            (site.data(node) / "pg_tblspc/1").symlink_to(site.directory)

        assert site.run("n1", "validate-all", level=10).code == 0
        assert "cannot be renamed" in site.run("n2", "validate-all", level=10).reason


def test_monitors_report_a_program_that_was_removed(bindir):
    with postgresql_site(bindir) as site:
        other = other_programs(site)
        (other / "postgres").symlink_to(bindir / "postgres")
        site.bootstrap()

        (other / "pg_controldata").unlink()

        assert site.rehearse("n2").startswith(f"{NO_FAILOVER}executable")
        assert site.rehearse("n1").startswith("it could not restart: executable")
