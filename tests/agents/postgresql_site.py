"""PostgreSQL servers with plain data directories on loopback, and a fake cluster."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from clusterd.builtin_agents.postgresql.installation import Installation
from clusterd.ocf.process import read_text
from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource
from tests.loopback import reserve_port

TIMEOUT = 60.0
PASSWORD = "a:b\\c' d"  # noqa: S105
_SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = '{}'
shared_buffers = 4MB
dynamic_shared_memory_type = mmap
max_connections = 20
autovacuum = off
fsync = off
min_wal_size = 2MB
max_slot_wal_keep_size = 16MB
"""


class Site:
    """The test calls the agent's actions, as the cluster would."""

    def __init__(self, directory, bindir, names, parameters):
        self.directory, self.bindir = directory, bindir
        self.cluster = Cluster(directory)
        self.cluster.set_available(*names)
        self.ports = {each: reserve_port() for each in names}
        self.parameters = {
            "members": " ".join(f"{n}=127.0.0.1:{e}" for n, e in self.ports.items()),
            "source": "n1",
            "password": PASSWORD,
            "bindir": str(bindir),
            **parameters,
        }
        self.started, self.rows = set(), 0
        self.trees = {}
        """The source of another release, for each node that runs its agent."""

    def data(self, node):
        return self.directory / f"{node}-data"

    def program(self, name, *words, timeout=TIMEOUT):
        done = subprocess.run(
            [self.bindir / name, *words],
            user="postgres",
            group="postgres",
            cwd="/",
            env={},
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def create(self, node):
        options = ("--wal-segsize=1", "--auth-local=peer", "--auth-host=reject")
        self.program("initdb", "--no-sync", *options, self.data(node))
        self.configure(node, _SETTINGS.format(self.directory))

    def configure(self, node, text):
        with (self.data(node) / "postgresql.conf").open("a") as file:
            file.write(f"{text}\n")

    def conninfo(self, node):
        return f"host={self.directory} port={self.ports[node]} user=postgres"

    def sql(self, node, *statements, timeout=TIMEOUT):
        words = (f"--command={each}" for each in statements)
        return self.program(
            "psql", "-XAtq", *words, self.conninfo(node), timeout=timeout
        )

    def run(self, node, action, timeout=TIMEOUT, **options):
        (state := self.directory / f"{node}-run").mkdir(exist_ok=True)
        options.setdefault("interval", 2 if action == "monitor" else 0)
        agents, extra = AGENTS, self.cluster.surroundings(node)
        if tree := self.trees.get(node):
            agents, extra = tree / AGENTS.name, extra | {"PYTHONPATH": str(tree)}
        return Resource(
            agent=agents / "PostgreSQL",
            directory=state,
            parameters={**self.parameters, "datadir": str(self.data(node))},
            instance=self.directory.name,
            extra=extra,
        ).run(action, timeout=timeout, **options)

    def must(self, node, *actions):
        for action in actions:
            outcome = self.run(node, action)
            assert outcome.code == 0, f"{action} on {node}: {outcome.stderr}"
            (self.started.discard if action == "stop" else self.started.add)(node)

    def signal(self, node, number, title=""):
        for each in Installation(str(self.data(node)), "", "", "").processes():
            with contextlib.suppress(OSError):
                if title in Path(f"/proc/{each.pid}/cmdline").read_text():
                    os.kill(each.pid, number)

    def waiting_commits(self, node):
        processes = Installation(str(self.data(node)), "", "", "").processes()
        titles = (read_text(f"/proc/{each.pid}/cmdline") for each in processes)
        return sum("INSERT waiting for" in each for each in titles)

    def crash(self, node):
        self.signal(node, signal.SIGSTOP)
        self.signal(node, signal.SIGKILL)
        self.must(node, "stop")

    def leave_free(self, node, size):
        """Fill or empty a small disk, until it has `size` free bytes."""
        filler = self.data(node) / "filler"
        filler.unlink(missing_ok=True)
        with filler.open("wb") as file:
            os.posix_fallocate(
                file.fileno(), 0, shutil.disk_usage(filler).free - size or 1
            )

    def codes(self, node, count=4):
        """Return the exit codes of more monitors than a failure needs."""
        return {self.run(node, "monitor").code for _ in range(count)}

    def back_up(self, node):
        """Take a base backup from a running server, and return its directory."""
        backup = self.directory / "backup"
        words = ("--no-sync", "-c", "fast", "-d", self.conninfo(node))
        self.program("pg_basebackup", *words, "-D", backup)
        return backup

    def snapshot(self, node):
        """Copy a server's files as a snapshot of its disk would; return the copy."""
        copy = self.directory / f"snapshot-{node}"
        self.signal(node, signal.SIGSTOP)
        subprocess.run(["cp", "-a", self.data(node), copy], check=True)
        self.signal(node, signal.SIGCONT)
        return copy

    def restore(self, node, source):
        shutil.rmtree(self.data(node))
        source.rename(self.data(node))

    def rehearse(self, node):
        """Run a monitor with a rehearsal, and return its warnings without the delay."""
        self.run(node, "monitor")
        self._state_file(node, "rehearsed").unlink(missing_ok=True)
        self.backdate(node, "warning", "True")
        return self.run(node, "monitor").reason

    def backdate(self, node, name, value):
        """Have the agent believe that a condition has had this value for long."""
        self._state_file(node, name).write_text(f"0 {value}")

    def backstamp(self, node, name):
        """Have the agent believe that an event was long ago."""
        self._state_file(node, name).write_text("0.1")

    def _state_file(self, node, name):
        return self.directory / f"{node}-run" / f"{self.directory.name}.{name}"

    @property
    def outdated(self):
        return set(self.cluster.replication().get("outdated", "").split())

    def wait(self, what, condition):
        wait_until(what, condition, timeout=TIMEOUT, interval=0.3)

    def await_warning(self, node, text):
        self.wait(text, lambda: text in self.run(node, "monitor").reason)

    @property
    def primary(self):
        return self.cluster.replication()["primary"]

    @property
    def synchronous(self):
        return set(self.cluster.replication()["synchronous"].split())

    def settle(self):
        """Run monitors until all other started servers are synchronous and current."""

        def is_settled():
            found = {each: self.run(each, "monitor") for each in sorted(self.started)}
            assert {e.code for e in found.values()} <= {0, 8, 190, 191}, found
            replicas = self.started - {self.primary}
            current = self.sql(
                self.primary,
                "SELECT count(*) FROM pg_stat_replication WHERE sync_priority > 0"
                " AND replay_lsn = pg_current_wal_flush_lsn()",
            )
            return (self.synchronous, int(current)) == (replicas, len(replicas))

        self.wait("the replicas", is_settled)

    def bootstrap(self):
        for each in sorted(self.ports, reverse=True):
            self.must(each, "start")
        assert self.cluster.to_promote() == {"n1"}
        self.must("n1", "promote")
        self.settle()
        self.sql("n1", "CREATE TABLE t (n int)")

    def write(self):
        self.sql(self.primary, "INSERT INTO t VALUES (1)")
        self.rows += 1

    def write_wal(self, megabytes):
        message = "SELECT pg_logical_emit_message(true, '', repeat('x', 1 << 20))"
        self.sql(self.primary, *[message] * megabytes)

    def assert_complete(self):
        """Check that commits return, and that every server has exactly those rows."""
        self.settle()
        self.write()
        self.settle()
        counts = {e: self.sql(e, "SELECT count(*) FROM t") for e in self.started}
        assert counts == dict.fromkeys(self.started, str(self.rows))

    def log(self, node):
        logs = self.directory.glob(f"{node}-run/*.log")
        return "".join(each.read_text() for each in logs)

    def kept(self, node):
        return list(self.directory.glob(f"{node}-data.*"))


@contextlib.contextmanager
def postgresql_site(bindir, names="n1 n2 n3", *, has_small_disks=False, **parameters):
    """Provide a site in which only n1 has a database, and nothing runs."""
    with contextlib.ExitStack() as stack:
        made = tempfile.TemporaryDirectory(prefix="clusterd-postgresql-")
        shutil.chown(stack.enter_context(made), "postgres")
        site = Site(Path(made.name), bindir, names.split(), parameters)
        for data in map(site.data, site.ports if has_small_disks else ()):
            data.mkdir()
            mount = ["mount", "-t", "tmpfs", "-o", "size=120m,mode=700", "small", data]
            subprocess.run(mount, check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", data], check=True)
            shutil.chown(data, "postgres", "postgres")
        site.create("n1")
        try:
            yield site
        finally:
            for each in site.ports:
                print(f"--- {each}\n{site.log(each)[-2500:]}")  # noqa: T201
                site.crash(each)
