"""The example's scripts, against two real PostgreSQL servers on Unix sockets."""

import os
import shutil
import stat
import subprocess
import tempfile
from pathlib import Path

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.waiting import wait_until

BIN = Path("/usr/lib/postgresql/15/bin")
SCRIPT = ROOT / "examples/postgresql/rejoin.py"

pytestmark = [
    pytest.mark.variation,
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.skipif(os.getuid() != 0, reason="it switches to the user postgres"),
    pytest.mark.skipif(not BIN.exists(), reason="needs the package postgresql"),
]


def run(*words, check=True):
    done = subprocess.run(
        words, user="postgres", cwd="/", capture_output=True, text=True, check=False
    )
    assert not (check and done.returncode), done.stderr
    return done


class Server:
    """A server with its configuration outside the data; it follows the other one."""

    def __init__(self, directory, port, other_port):
        self.directory, self.port = directory, port
        self.config, self.data = directory / f"etc{port}", directory / f"data{port}"
        self.config.mkdir()
        (self.config / "pg_ident.conf").touch()
        (self.config / "pg_hba.conf").write_text("local all,replication all trust\n")
        (self.config / "postgresql.conf").write_text(
            f"data_directory = '{self.data}'\nunix_socket_directories = '{directory}'\n"
            f"port = {port}\nlisten_addresses = ''\nshared_buffers = 2MB\nfsync = off\n"
            "wal_log_hints = on\nwal_keep_size = 8MB\nmin_wal_size = 2MB\n"
            "wal_retrieve_retry_interval = 1s\n"
            f"primary_conninfo = 'host={directory} port={other_port}'\n"
        )

    def initialize(self):
        run(BIN / "initdb", "--no-sync", "--wal-segsize=1", self.data)

    def control(self, *words, check=True):
        log = self.directory / f"log{self.port}"
        return run(BIN / "pg_ctl", "-D", self.config, "-l", log, *words, check=check)

    def sql(self, *statements):
        psql = (BIN / "psql", "-XAtq", "-h", self.directory, "-p", str(self.port))
        return run(*psql, *(f"--command={each}" for each in statements)).stdout.split()

    def await_rows(self, *rows):
        wait_until("the rows", lambda: self.sql("TABLE t") == list(rows), timeout=60)

    def rejoin(self, action, **meta):
        values = {
            "bindir": BIN,
            "pgdata": self.config,
            "datadir": self.data,
            **{f"CRM_meta_rejoin_{name}": each for name, each in meta.items()},
        }
        environment = {f"OCF_RESKEY_{name}": str(each) for name, each in values.items()}
        done = subprocess.run(
            [SCRIPT, action],
            env={**environment, "PATH": "/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=False,
        )
        return done.returncode, done.stderr


@pytest.fixture
def servers():
    """Provide a primary and its replica, which both have the row 1."""
    with tempfile.TemporaryDirectory(prefix="clusterd-pg-", dir="/dev/shm") as name:
        shutil.chown(name, "postgres")
        first, second = Server(Path(name), 1, 2), Server(Path(name), 2, 1)
        try:
            first.initialize()
            first.control("start")
            first.sql("CREATE TABLE t AS SELECT 1 AS n")
            copy = ("-c", "fast", "-h", name, "-p", "1", "-D", second.data)
            run(BIN / "pg_basebackup", *copy)
            run("touch", second.data / "standby.signal")
            second.control("start")
            yield first, second
        finally:
            for each in (first, second):
                each.control("stop", "-m", "immediate", check=False)


def fail_over(first, second):
    """Give each server a row that the other lacks, and crash the former primary."""
    second.control("promote")
    second.sql("INSERT INTO t VALUES (2)")
    first.sql("INSERT INTO t VALUES (99)")
    first.control("stop", "-m", "immediate")


@pytest.mark.in_gate
def test_crashed_primary_is_rewound_and_then_left_alone(servers):
    first, second = servers
    fail_over(first, second)

    assert first.rejoin("check") == (0, "")
    assert first.rejoin("repair", reason="outdated") == (0, "rewound the data\n")
    assert first.rejoin("repair") == (0, "the data needs no repair\n")

    first.control("start")
    first.await_rows("1", "2")
    assert first.rejoin("check") == (1, "")
    code, printed = first.rejoin("repair", reason="diverged")
    assert (code, "is running" in printed) == (2, True)
    first.control("stop")
    assert first.rejoin("check") == (1, "")


def test_running_replica_that_has_diverged_is_found_and_rewound(servers):
    first, second = servers
    fail_over(first, second)
    run("touch", first.data / "standby.signal")
    first.control("start")

    assert first.rejoin("check") == (0, "")
    first.control("stop")
    assert first.rejoin("repair", reason="diverged") == (0, "rewound the data\n")

    first.control("start")
    first.await_rows("1", "2")


def test_replica_whose_wal_is_gone_is_copied(servers):
    first, second = servers
    second.control("stop")
    for _ in range(12):
        first.sql("UPDATE t SET n = 3", "SELECT pg_switch_wal()")
    first.sql("CHECKPOINT")
    second.control("start")

    assert second.rejoin("check") == (0, "")
    second.control("stop")
    code, printed = second.rejoin("repair", reason="diverged")
    assert (code, "copied" in printed) == (0, True)

    second.control("start")
    second.await_rows("3")


def test_data_is_kept_after_a_forced_promotion_and_no_partial_copy_starts(servers):
    first, second = servers
    fail_over(first, second)
    unreadable = second.data / "unreadable"
    unreadable.touch(mode=0o600)

    code, printed = first.rejoin("repair", reason="outdated", keep_data="true")
    assert (code, "pg_basebackup failed" in printed) == (2, True)
    assert stat.S_IMODE(first.data.stat().st_mode) == 0o720
    assert first.control("start", check=False).returncode != 0

    unreadable.unlink()
    assert first.rejoin("repair", reason="outdated", keep_data="true")[0] == 0
    first.control("start")
    first.await_rows("1", "2")

    (kept,) = first.directory.glob("data1.*")
    first.control("stop")
    shutil.rmtree(first.data)
    kept.rename(first.data)
    first.control("start")
    assert first.sql("TABLE t") == ["1", "99"]


def test_data_is_not_replaced_with_another_database(servers):
    first, second = servers
    fail_over(first, second)
    second.control("stop", "-m", "immediate")
    shutil.rmtree(second.data)
    assert "has no database" in second.rejoin("repair")[1]
    second.initialize()
    second.control("start")

    code, printed = first.rejoin("repair", reason="outdated")

    assert (code, "another database" in printed) == (2, True)
    first.control("start")
    assert first.sql("TABLE t") == ["1", "99"]


def check(server):
    script = SCRIPT.with_name("check.sh").read_text()
    done = run("sh", "-c", script, "check.sh", BIN, server.config, check=False)
    assert (done.returncode, done.stderr) == (1 if done.stdout else 0, "")
    return done.stdout


def test_paused_replica_is_reported_and_shows_the_timeline_it_receives(
    servers, tmp_path
):
    first, second = servers
    (tmp_path / "pg_ctl").symlink_to(BIN / "pg_ctl")
    wrapper = shutil.copy(SCRIPT.with_name("controldata.sh"), tmp_path)

    def timeline(*words):
        printed = subprocess.check_output([wrapper, *words], text=True)
        return printed.partition("checkpoint's TimeLineID:")[2].split()[0]

    assert (check(first), check(second)) == ("", "")
    first.sql(
        "ALTER SYSTEM SET max_locks_per_transaction = 99",
        "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'",
    )
    run("touch", first.data / "standby.signal")  # As the agent restarts a primary.
    first.control("restart")
    first.control("promote")
    wait_until("the pause", lambda: check(second), timeout=60)

    reason = "max_locks_per_transaction is 64, below the primary's 99"
    assert reason in check(second)
    assert "replace * in synchronous_standby_names" in check(first)
    assert (timeline(second.data), timeline("-D", second.data)) == ("2", "1")
    second.control("stop", "-m", "immediate")
    assert reason in check(second)
