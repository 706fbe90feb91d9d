"""The agent `Redis` with real servers on loopback; the tests act as the cluster."""

import contextlib
import dataclasses
import hashlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource
from tests.loopback import reserve_port
from tests.redis_programs import redis_server

pytestmark = [
    pytest.mark.process,
    pytest.mark.parallel,
    pytest.mark.skipif(
        os.geteuid() != 0 or not shutil.which("redis-server"),
        reason="needs root and redis-server",
    ),
]

NODES = ("n1", "n2", "n3")
TIMEOUT = 90.0
CONFIGURATION = """\
bind 127.0.0.1
dir {0}
logfile {0}.log
appendonly yes
appendfsync no
repl-diskless-sync-delay 0
"""
SNAPSHOTS, NO_PERSISTENCE = "appendonly no\n", 'appendonly no\nsave ""\n'


class Site:
    def __init__(self, directory, binary):
        self.directory, self.cluster = directory, Cluster(directory)
        self.cluster.set_available(*NODES)
        self.ports = {each: reserve_port() for each in NODES}
        self.parameters = {
            "members": " ".join(f"{n}=127.0.0.1:{e}" for n, e in self.ports.items()),
            "binary": binary,
            "password": 'a "b\\ #ü',
        }
        self.running = set()
        for node in NODES:
            self.empty(node)
            (directory / f"{node}.conf").write_text(
                CONFIGURATION.format(self.data(node))
            )

    def data(self, node):
        return self.directory / f"{node}-data"

    def empty(self, node):
        shutil.rmtree(self.data(node), ignore_errors=True)
        self.data(node).mkdir()
        shutil.chown(self.data(node), "redis")

    def resource(self, node):
        return Resource(
            agent=AGENTS / "Redis",
            directory=self.directory / f"{node}-state",
            parameters={**self.parameters, "config": f"{self.directory}/{node}.conf"},
            extra=self.cluster.surroundings(node),
        )

    def run(self, node, action, timeout=TIMEOUT):
        interval = 3 if action == "monitor" else 0
        return self.resource(node).run(action, interval=interval, timeout=timeout)

    def must(self, action, *nodes):
        for node in nodes:
            if action == "start":
                self.running.add(node)
            outcome = self.run(node, action)
            assert outcome.code == 0, outcome.stderr
            if action == "stop":
                self.running.discard(node)

    def crash(self, *nodes):
        for node in nodes:
            os.kill(self.resource(node).pid(), signal.SIGKILL)
        self.must("stop", *nodes)

    @contextlib.contextmanager
    def suspended(self, *nodes):
        pids = [self.resource(each).pid() for each in nodes]
        for each in pids:
            os.kill(each, signal.SIGSTOP)
        try:
            yield
        finally:
            for each in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(each, signal.SIGCONT)

    def alone(self):
        """Make n1 the only member."""
        self.parameters["members"] = f"n1=127.0.0.1:{self.ports['n1']}"
        self.cluster.set_available("n1")

    def recorded(self, field):
        return set(self.cluster.replication().get(field, "").split())

    def monitor_all(self):
        return {node: self.run(node, "monitor") for node in sorted(self.running)}

    def cli(self, node, *words):
        return subprocess.run(
            ["redis-cli", "-p", str(self.ports[node]), *words],
            env={**os.environ, "REDISCLI_AUTH": self.parameters["password"]},
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=True,
        ).stdout.strip()

    def wait(self, what, condition):
        logs = sorted(self.directory.glob("*.log"))
        wait_until(what, condition, timeout=TIMEOUT, interval=0.2, logs=logs)

    def settle(self, primary):
        """Run the monitors until the record has all other running servers."""
        replicas = self.running - {primary}

        def is_whole():
            codes = {node: each.code for node, each in self.monitor_all().items()}
            connected = set(self.cluster.replication()["connected"].split())
            healthy = {primary: 8, **dict.fromkeys(replicas, 0)}
            return (codes, connected) == (healthy, replicas)

        self.wait("the replicas", is_whole)
        self.monitor_all()

    def write(self, primary, key):
        assert self.cli(primary, "set", key, "1") == "OK"
        self.wait("the copies", lambda: self.holders(key) == self.running)

    def holders(self, key):
        return {each for each in self.running if self.cli(each, "get", key) == "1"}

    def configure(self, text):
        for node in NODES:
            with (self.directory / f"{node}.conf").open("a") as file:
                file.write(text)

    def bootstrap(self):
        self.must("start", *NODES)
        self.monitor_all()
        assert self.cluster.to_promote() == {"n1"}
        self.must("promote", "n1")
        self.settle("n1")
        self.write("n1", "first")

    def kept(self, node):
        return sorted(self.data(node).glob("clusterd-kept-*"))

    def reason(self, node, code):
        """Run the monitors until one reports `code`, and return its reason."""
        self.wait("the problem", lambda: self.monitor_all()[node].code == code)
        return self.run(node, "monitor").reason


@pytest.fixture
def new_site(request):
    with tempfile.TemporaryDirectory(prefix="redis-") as name:
        shutil.chown(name, "redis")
        Path(name).chmod(0o755)
        built = Site(Path(name), redis_server(request))
        try:
            yield built
        finally:
            built.must("stop", *built.running)


@pytest.fixture
def site(new_site):
    """Three servers with the key `first`; n1 is the primary."""
    new_site.bootstrap()
    return new_site


@pytest.mark.variation
def test_emptied_primary_is_neither_promoted_nor_copied(site):
    site.crash("n1")
    site.empty("n1")
    site.must("start", "n1")
    site.monitor_all()

    assert site.cluster.to_promote() == {"n2", "n3"}
    site.cluster.set_available(*NODES, forced="n1")
    assert "does not have the cluster's data" in site.run("n1", "promote").reason
    assert site.holders("first") == {"n2", "n3"}

    site.must("promote", "n2")
    site.settle("n2")
    assert site.holders("first") == set(NODES)
    assert not any(map(site.kept, NODES))


@pytest.mark.variation
def test_empty_replica_waits_after_a_full_outage_and_says_for_whom(site):
    site.crash(*NODES)
    site.empty("n2")
    site.cluster.set_available("n2")
    site.must("start", "n2")

    reason = site.reason("n2", 190)
    assert f"n1:{site.data('n1')}" in reason
    assert reason.endswith("is not promoted; waiting for n1 or n3")
    assert site.cluster.to_promote() == set()


@pytest.mark.variation
def test_primary_with_restored_data_is_not_promoted_over_a_replica(site):
    backup = site.directory / "backup"
    subprocess.run(["cp", "-a", site.data("n1"), backup], check=True)
    site.monitor_all()
    site.write("n1", "second")
    site.crash(*NODES)
    shutil.rmtree(site.data("n1"))
    backup.rename(site.data("n1"))
    site.must("start", *NODES)

    assert site.run("n1", "promote").reason == "n2 has newer data"

    # With the override, the others keep what they are about to lose.
    site.cluster.set_available(*NODES, forced="n1")
    site.must("promote", "n1")
    site.settle("n1")
    assert site.holders("second") == set()
    (kept,) = site.kept("n2")
    assert any(b"second" in each.read_bytes() for each in kept.glob("*/*.aof"))


def test_switchover_loses_no_write_and_a_new_password_restarts_nothing(site):
    pids = [site.resource(each).pid() for each in NODES]
    site.parameters["password"] = "changed"  # noqa: S105
    site.must("reload-agent", *NODES)
    assert site.cli("n1", "set", "last", "1") == "OK"

    site.must("demote", "n1")
    assert site.cli("n1", "set", "late", "1").startswith("READONLY")
    site.must("promote", "n3")
    site.settle("n3")

    assert site.holders("last") == set(NODES)
    assert [site.resource(each).pid() for each in NODES] == pids
    assert not any(map(site.kept, NODES))
    assert site.run("n1", "report").stdout.startswith("role=replica\nkeys=2\nlink=up\n")


@pytest.mark.variation
def test_replica_that_cannot_authenticate_is_degraded(site):
    site.cli("n2", "config", "set", "masterauth", "wrong")
    site.cli("n2", "client", "kill", "type", "master")

    assert site.reason("n2", 190).startswith("it does not replicate from n1; see ")
    assert site.cluster.replication()["connected"] == "n3"


@pytest.mark.long
def test_disconnected_replica_leaves_the_record(site):
    site.must("stop", "n2")

    def has_left():
        site.monitor_all()
        return site.cluster.replication()["synchronous"] == "n3"

    site.wait("the record", has_left)


@pytest.mark.variation
def test_primary_that_refuses_writes_fails_only_if_a_failover_helps(site):
    site.parameters["failures"] = "1"
    site.cli("n1", "config", "set", "maxmemory", "1")
    assert site.reason("n1", 191).startswith("not serving: Redis refuses writes: OOM")
    site.cli("n1", "config", "set", "maxmemory", "0")

    # The replicas have the same fault, but have not tried to save yet.
    for node in NODES:
        site.data(node).chmod(0o500)
    site.monitor_all()
    site.cli("n1", "bgsave")
    site.wait("the error", lambda: "MISCONF" in site.cli("n1", "ping"))
    assert site.reason("n1", 191).endswith("no other server could do better")

    site.data("n2").chmod(0o700)
    assert "cannot save" in site.reason("n1", 9)
    site.must("demote", "n1")
    assert "killing" not in site.run("n1", "stop").stderr
    site.running.remove("n1")
    site.must("promote", "n2")
    assert site.holders("first") == {"n2", "n3"}


@pytest.mark.variation
def test_primary_whose_connections_are_in_use_is_not_serving(site):
    site.parameters["failures"] = "1"
    site.cli("n1", "config", "set", "maxclients", "8")
    with contextlib.ExitStack() as clients:
        for _ in range(8):
            address = ("127.0.0.1", site.ports["n1"])
            clients.enter_context(socket.create_connection(address))
        reason = site.reason("n1", 191)
        assert site.recorded("connected") == set()

    assert reason.startswith("not serving: ")
    site.settle("n1")


@pytest.mark.variation
def test_primary_that_is_too_busy_to_respond_keeps_running(site):
    site.parameters["failures"] = "1"
    site.cli("n1", "config", "set", "busy-reply-threshold", "60000")
    script = (
        "local t = redis.call('time')[1] while redis.call('time')[1] - t < 14 do end"
    )
    with ThreadPoolExecutor() as pool:
        pool.submit(site.cli, "n1", "eval", script, "0")
        time.sleep(1.0)
        began = time.monotonic()
        assert site.run("n1", "monitor").code in (8, 191)
        assert time.monotonic() - began > 8


@pytest.mark.variation
def test_hung_server_with_the_only_copy_keeps_running(new_site):
    site = new_site
    site.configure(NO_PERSISTENCE)
    site.alone()
    site.parameters["failures"] = "1"
    site.must("start", "n1")
    site.must("promote", "n1")

    with site.suspended("n1"):
        reason = site.reason("n1", 191)

    assert reason.startswith("not serving: Redis does not respond")
    assert reason.endswith("no other server could do better")


@pytest.mark.variation
def test_demotion_records_only_the_replicas_that_have_all_writes(site):
    with site.suspended("n3"):
        assert site.cli("n1", "set", "second", "1") == "OK"
        site.must("demote", "n1")
    assert site.recorded("synchronous") == {"n2"}

    site.must("promote", "n2")
    site.settle("n2")
    with site.suspended("n1", "n3"):
        assert site.cli("n2", "set", "third", "1") == "OK"
        site.wait(
            "the lag",
            lambda: site.run("n2", "monitor") and not site.recorded("connected"),
        )
        site.must("demote", "n2")
    assert site.recorded("synchronous") == set()


@pytest.mark.variation
@pytest.mark.parametrize(("moves", "successors"), [(0, {"n2", "n3"}), (1, set())])
def test_primary_that_is_cut_off_gives_way_unless_it_is_moved(site, moves, successors):
    site.cluster.set_available(*NODES, moves=moves)
    port = reserve_port()
    with (
        socket.create_server(("127.0.0.1", port), backlog=0),
        socket.create_connection(("127.0.0.1", port)),  # Later ones get no answer.
        site.suspended("n2", "n3"),
    ):
        own = site.parameters["members"].split()[0]
        site.parameters["members"] = f"{own} n2=127.0.0.1:{port} n3=127.0.0.1:{port}"
        assert site.cli("n1", "set", "second", "1") == "OK"
        site.must("demote", "n1")

    assert site.recorded("synchronous") == successors


@pytest.mark.variation
def test_replicas_succeed_a_stuck_primary_that_had_to_be_killed(new_site):
    site = new_site
    site.configure(SNAPSHOTS + "busy-reply-threshold 100\n")
    site.bootstrap()
    script = "redis.call('set', 'stuck', '1') while true do end"
    with ThreadPoolExecutor() as pool:
        pool.submit(site.cli, "n1", "eval", script, "0")
        site.wait("the script", lambda: "BUSY" in site.cli("n1", "ping"))
        assert site.run("n1", "demote", timeout=15).code == 0

    assert site.recorded("synchronous") == {"n2", "n3"}


@pytest.mark.variation
def test_server_without_persistence_leaves_the_snapshot_of_another_alone(new_site):
    site = new_site
    site.configure(NO_PERSISTENCE)
    site.alone()
    site.must("start", "n1")
    site.must("promote", "n1")
    site.write("n1", "first")
    (foreign := site.data("n1") / "dump.rdb").write_text("of another server")

    for action in ("demote", "stop", "start", "promote"):
        site.must(action, "n1")

    assert site.holders("first") == {"n1"}
    assert foreign.read_text() == "of another server"


@pytest.mark.variation
def test_leaving_primary_waits_for_a_replica_that_has_stalled(site):
    site.cluster.set_available("n2", "n3")
    with ThreadPoolExecutor() as pool:
        with site.suspended("n2", "n3"):
            assert site.cli("n1", "set", "second", "1") == "OK"
            demotion = pool.submit(site.must, "demote", "n1")
            time.sleep(8.0)
        demotion.result()

    assert set() < site.recorded("synchronous") <= site.holders("second")


@pytest.mark.variation_except("no-persistence")
@pytest.mark.parametrize(
    "persistence", [NO_PERSISTENCE, SNAPSHOTS], ids=["no-persistence", "snapshots"]
)
def test_server_keeps_its_data_over_a_stop_and_over_a_lost_lease(new_site, persistence):
    site = new_site
    site.configure(persistence)
    site.alone()
    site.must("start", "n1")
    site.must("promote", "n1")
    site.write("n1", "first")

    for action in ("demote", "stop", "start", "promote"):
        site.must(action, "n1")
    site.write("n1", "second")
    os.kill(site.resource("n1").pid(), signal.SIGTERM)  # As the guard does.
    for action in ("demote", "stop"):
        resource = site.resource("n1")
        teardown = {**resource.extra, "CLUSTERD_TEARDOWN": "1"}
        assert dataclasses.replace(resource, extra=teardown).run(action).code == 0
    site.must("start", "n1")
    site.must("promote", "n1")

    assert site.holders("first") == site.holders("second") == {"n1"}
    left = [each.name for each in site.data("n1").iterdir()]
    assert left == (["dump.rdb"] if persistence == SNAPSHOTS else [])


@pytest.mark.variation
def test_old_snapshots_on_all_servers_are_promoted_only_by_override(new_site):
    site = new_site
    site.configure(SNAPSHOTS)
    site.bootstrap()
    site.cli("n1", "save")
    site.write("n1", "second")
    site.crash(*NODES)
    site.must("start", *NODES)
    site.must("stop", "n1")  # The snapshot of this exit is as old as the other.
    site.must("start", "n1")

    assert "old snapshot; to use it anyway" in site.run("n1", "promote").reason
    site.monitor_all()
    site.monitor_all()
    assert site.recorded("outdated") == set(NODES)

    site.cluster.set_available(*NODES, forced="n1")
    site.must("promote", "n1")
    site.settle("n1")
    assert site.holders("first") == set(NODES)


@pytest.mark.variation
def test_replica_succeeds_a_primary_that_returns_with_an_old_snapshot(new_site):
    site = new_site
    site.configure(SNAPSHOTS)
    site.bootstrap()
    site.cli("n1", "save")
    site.monitor_all()
    site.write("n1", "second")
    site.crash("n1")
    site.must("start", "n1")

    assert site.cluster.to_promote() == {"n2", "n3"}
    site.must("promote", "n2")
    site.settle("n2")
    site.wait("the copy", lambda: site.holders("second") == set(NODES))


@pytest.mark.variation
def test_data_from_before_a_planned_stop_is_promoted_only_by_override(site):
    backup = site.directory / "backup"
    subprocess.run(["cp", "-a", site.data("n1"), backup], check=True)
    site.must("demote", "n1")
    site.must("stop", *NODES)
    shutil.rmtree(site.data("n1"))
    backup.rename(site.data("n1"))
    site.must("start", "n1")

    assert "--override outdated" in site.run("n1", "promote").reason


@pytest.mark.variation
def test_persistent_data_is_not_replaced_by_an_empty_primary(site):
    def is_refused():
        site.must("start", *NODES)
        site.monitor_all()
        return not site.cluster.to_promote() and site.run("n1", "promote").code == 1

    site.must("stop", *NODES)
    for node in NODES:
        site.empty(node)
    assert is_refused()

    site.must("stop", *NODES)
    site.configure(NO_PERSISTENCE)
    assert is_refused()
    assert f"there was some in n1:{site.data('n1')}" in site.reason("n1", 190)

    (site.directory / "memory/.record").unlink()  # As when the clone is renamed.
    assert is_refused()
    site.cluster.forget("memory-r1-data")
    site.must("promote", "n1")


@pytest.mark.variation
def test_only_the_latest_kept_directories_remain(site):
    old = [site.data("n1") / f"clusterd-kept-2020010{e}T000000Z" for e in "1234"]
    for each in (*old, site.data("n1") / "clusterd-kept-by-hand"):
        each.mkdir()
    for node in ("n2", "n3"):
        site.cli(node, "replicaof", "127.0.0.1", "0")
    site.cli("n1", "set", "second", "1")
    site.crash("n1")
    site.must("promote", "n2")
    site.must("start", "n1")
    site.settle("n2")

    *earlier, new, other = site.kept("n1")
    assert (earlier, other.name) == (old[2:], "clusterd-kept-by-hand")
    assert any(b"second" in each.read_bytes() for each in new.glob("*/*.aof"))


def test_start_names_what_is_wrong_with_the_configuration(new_site):
    site, file = new_site, new_site.directory / "n1.conf"
    site.alone()
    site.running.add("n1")
    correct = file.read_text()

    file.write_text(correct.replace(f"dir {site.data('n1')}", "dir ./"))
    checked = site.resource("n1").run("validate-all", level=10)
    assert f"{file}:2: set `dir`" in checked.reason
    assert site.run("n1", "start").reason == checked.reason

    file.write_text(correct)
    shutil.chown(site.data("n1"), "root")
    assert "cannot write to" in site.run("n1", "start").reason
    shutil.chown(site.data("n1"), "redis")

    file.write_text(f"{correct}unixsocket {site.directory}/missing/socket\n")
    assert "Unix socket" in site.run("n1", "start").reason


def test_directory_of_a_socket_in_run_is_created(new_site):
    directory = Path(f"/run/{new_site.directory.name}")
    new_site.alone()
    new_site.configure(f"unixsocket {directory}/socket\n")
    try:
        new_site.must("start", "n1")
        assert (directory / "socket").is_socket()
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@pytest.mark.variation_except(">old")
@pytest.mark.parametrize("rule", [">old", "nopass"])
def test_password_overrides_a_line_for_the_default_user(new_site, rule):
    site = new_site
    site.alone()
    site.configure(f"user default on {rule} ~* &* +@all\n")

    site.must("start", "n1")

    assert site.cli("n1", "acl", "users") == "default"
    assert site.cli("n1", "auth", "old").startswith("WRONGPASS")


@pytest.mark.variation
def test_acl_file_with_another_password_is_named_before_a_restart(new_site):
    site, file = new_site, new_site.directory / "users.acl"
    digest = hashlib.sha256(site.parameters["password"].encode()).hexdigest()
    file.write_text(f"user default on #{digest} ~* &* +@all\n")
    site.alone()
    site.configure(f"aclfile {file}\n")
    site.must("start", "n1")
    site.must("promote", "n1")

    site.parameters["password"] = "changed"  # noqa: S105

    assert f"`user default` in {file}" in site.reason("n1", 191)
    assert str(file) in site.resource("n1").run("validate-all", level=10).reason


@pytest.mark.long
def test_frozen_primary_fails_and_its_demotion_ends_it(site):
    os.kill(site.resource("n1").pid(), signal.SIGSTOP)
    site.parameters["failures"] = "1"

    assert site.run("n1", "monitor").code == 9
    site.must("demote", "n1")
    assert site.run("n1", "monitor").code == 7
    assert site.recorded("synchronous") == {"n2", "n3"}


@pytest.mark.long
def test_server_that_was_promoted_by_hand_fails_at_once(site):
    site.cli("n2", "replicaof", "no", "one")

    assert site.run("n2", "monitor").code == 9
    site.must("demote", "n2")
    site.settle("n1")


@pytest.mark.variation
def test_failover_right_after_a_flush_needs_no_operator(site):
    backup = site.directory / "backup"
    subprocess.run(["cp", "-a", site.data("n1"), backup], check=True)
    site.cli("n1", "flushall")
    site.wait("the flush", lambda: not site.holders("first"))
    site.cli("n3", "replicaof", "127.0.0.1", "0")
    site.cli("n1", "set", "second", "1")
    site.wait("the copy", lambda: "n2" in site.holders("second"))
    site.crash("n1")
    shutil.rmtree(site.data("n1"))
    backup.rename(site.data("n1"))  # Only this old data has a position.
    site.must("start", "n1")
    site.monitor_all()

    assert site.cluster.to_promote() == set(NODES)
    assert not site.cluster.replication().get("outdated")
    for node in ("n1", "n3"):
        assert site.run(node, "promote").reason == "n2 has newer data"
    site.must("promote", "n2")
    site.settle("n2")
    assert (site.holders("first"), site.holders("second")) == (set(), set(NODES))
    assert not site.kept("n3")


@pytest.mark.variation
def test_without_persistence_no_old_snapshot_is_promoted(new_site):
    site = new_site
    site.configure(NO_PERSISTENCE)
    site.bootstrap()
    site.cli("n2", "save")
    site.write("n1", "second")
    site.crash(*NODES)
    site.must("start", *NODES)
    site.monitor_all()

    assert site.cluster.to_promote() == {"n2"}
    assert site.cluster.replication().get("outdated") == "n2"
    assert "has loaded an old snapshot" in site.run("n2", "promote").reason
    assert "does not have the cluster's data" in site.run("n1", "promote").reason

    # The primary starts empty only once every member is known to be empty.
    site.must("stop", "n2")
    assert "does not have the cluster's data" in site.run("n1", "promote").reason
    site.empty("n2")
    site.must("start", "n2")
    site.monitor_all()
    assert "n1" in site.cluster.to_promote()
    site.must("promote", "n1")
    site.settle("n1")
    site.write("n1", "third")


@pytest.mark.long
def test_without_persistence_a_promotion_outlasts_a_frozen_replica(new_site):
    site = new_site
    site.configure(NO_PERSISTENCE)
    site.bootstrap()
    site.crash("n1")
    os.kill(site.resource("n3").pid(), signal.SIGSTOP)
    try:
        promoted = site.run("n2", "promote", timeout=40)
    finally:
        site.crash("n3")

    assert (promoted.code, "although n3 may have newer" in promoted.stderr) == (0, True)
    assert site.holders("first") == {"n2"}


@pytest.mark.variation
def test_promotion_waits_for_a_replica_that_it_cannot_compare(site):
    site.cli("n3", "config", "set", "requirepass", "other")
    assert site.reason("n2", 190).startswith("cannot fail over: cannot query n3: WRONG")
    site.crash("n1")

    refused = site.run("n2", "promote", timeout=20)

    assert refused.reason.startswith("n3 may have newer data, but cannot be compared")
    assert "the promotion waits" in refused.stderr
    site.cluster.set_available("n1", "n2")
    site.must("promote", "n2")


@contextlib.contextmanager
def loading_primary(site, *restarted):
    """Crash n1, and restart other servers; n1 loads its data during the block."""
    script = "for i = 1, 5000 do redis.call('set', i, string.rep('x', 200)) end"
    busy = "aof_rewrite_(in_progress|scheduled):1"
    site.cli("n1", "config", "set", "rdbcompression", "no")
    site.cli("n1", "eval", script, "0")
    site.write("n1", "second")
    site.cli("n1", "bgrewriteaof")  # Redis responds while it loads a snapshot.
    site.wait("the snapshot", lambda: not re.search(busy, site.cli("n1", "info")))
    site.crash("n1", *restarted)
    site.must("start", *restarted)
    log = site.directory / "n1-data.log"
    logged = len(log.read_text())
    site.configure("key-load-delay 20000\nloading-process-events-interval-bytes 1024\n")
    with ThreadPoolExecutor() as pool:
        pool.submit(site.run, "n1", "start")
        try:
            site.wait(
                "the loading", lambda: "Reading RDB base" in log.read_text()[logged:]
            )
            yield
            assert "loading:1" in site.cli("n1", "info")
        finally:
            site.crash("n1")


@pytest.mark.variation
def test_connected_replica_is_promoted_while_the_primary_loads_its_data(site):
    with loading_primary(site):
        site.must("promote", "n2")

    assert site.holders("second") == {"n2", "n3"}


@pytest.mark.long
def test_restarted_replica_waits_for_a_server_that_loads_its_data(site):
    with loading_primary(site, "n2", "n3"):
        reason = site.reason("n2", 190)
        offered = site.cluster.to_promote()
        refused = site.run("n2", "promote", timeout=20)

    assert "waiting until n1 has loaded its data" in reason
    assert offered == set()
    assert refused.reason.startswith("n1 may have newer data, but cannot be compared")
    site.must("promote", "n2")


@pytest.mark.variation
def test_replica_that_cannot_save_is_promoted_last_or_not_at_all(site):
    def scores():
        site.run("n2", "monitor")
        return site.cluster.told("promotion-score")

    site.cli("n2", "config", "set", "stop-writes-on-bgsave-error", "no")
    site.data("n2").chmod(0o500)
    site.cli("n2", "bgsave")
    site.wait("a lower score", lambda: scores()["n2"] < scores()["n3"])

    site.cli("n2", "config", "set", "stop-writes-on-bgsave-error", "yes")
    assert scores().keys() == {"n1", "n3"}

    site.data("n2").chmod(0o700)
    site.cli("n2", "save")
    assert scores()["n2"] == scores()["n3"]


@pytest.mark.variation
def test_source_is_preferred_to_a_position_but_not_to_newer_data(site):
    site.must("stop", "n3")
    site.monitor_all()
    site.must("stop", "n1", "n2")
    (site.directory / "memory/.record").unlink()  # As when the clone is deleted.
    site.must("start", *NODES)
    site.parameters["source"] = "n3"
    assert "n1 has newer data than n3" in site.run("n3", "promote").reason

    site.cli("n3", "config", "set", "replica-read-only", "no")
    site.cli("n3", "flushall")
    site.cli("n3", "set", "imported", "1")
    site.parameters["source"] = ""
    assert "set the parameter `source`" in site.run("n1", "promote").reason

    site.parameters["source"] = "n3"
    site.monitor_all()
    assert site.cluster.to_promote() == {"n3"}
    site.must("promote", "n3")
    site.settle("n3")
    assert site.holders("imported") == set(NODES)
    assert [len(site.kept(each)) for each in NODES] == [1, 1, 0]


@pytest.mark.variation
def test_first_promotion_waits_for_a_choice_among_servers_with_data(new_site):
    site = new_site
    site.must("start", "n2", "n3")
    for node in ("n2", "n3"):
        site.cli(node, "config", "set", "replica-read-only", "no")
        site.cli(node, "set", node, "1")
    assert "waits for n1" in site.run("n2", "promote").reason
    site.must("start", "n1")
    site.monitor_all()
    assert site.cluster.to_promote() == set()
    assert "set the parameter `source`" in site.run("n2", "promote").reason

    site.parameters["source"] = "n3"
    site.monitor_all()
    assert site.cluster.to_promote() == {"n3"}
    site.must("promote", "n3")
    site.settle("n3")

    assert site.holders("n3") == set(NODES)
    assert [len(site.kept(each)) for each in NODES] == [0, 1, 0]


@pytest.mark.long
def test_backup_on_one_node_is_restored_once_the_record_has_ended(site):
    site.must("stop", *NODES)
    for node in ("n1", "n2"):
        site.empty(node)
    (site.directory / "memory/.record").unlink()  # As when the clone is deleted.
    site.parameters["source"] = "n1"
    site.must("start", *NODES)
    site.monitor_all()

    assert site.cluster.to_promote() == {"n3"}
    site.must("promote", "n3")
    site.settle("n3")
    assert site.holders("first") == set(NODES)


def restart_from_snapshot(site):
    """Leave the data only in dump.rdb, as before `appendonly yes` is configured."""
    site.cli("n1", "save")
    site.must("stop", *NODES)
    shutil.rmtree(site.data("n1") / "appendonlydir")
    site.running.add("n1")
    return site.run("n1", "start")


@pytest.mark.variation
def test_first_start_refuses_to_ignore_a_snapshot(site):
    (site.directory / "memory/.record").unlink()
    snapshot = site.data("n1") / "dump.rdb"

    assert f"ignores the data in {snapshot}" in restart_from_snapshot(site).reason
    site.must("stop", "n1")
    assert b"first" in snapshot.read_bytes()

    shutil.rmtree(site.data("n1") / "appendonlydir")
    snapshot.rename(site.data("n1") / "appendonly.aof")
    site.must("start", "n1")
    assert site.holders("first") == {"n1"}


@pytest.mark.long
def test_later_start_keeps_an_ignored_snapshot(site):
    assert restart_from_snapshot(site).code == 0
    site.must("stop", "n1")

    (kept,) = site.kept("n1")
    assert b"first" in (kept / "dump.rdb").read_bytes()

    site.must("start", "n1")  # The stop has saved an empty snapshot.
    assert site.kept("n1") == [kept]


@pytest.mark.variation
def test_data_from_before_the_last_promotion_is_recorded_as_outdated(site):
    backup = site.directory / "backup"
    subprocess.run(["cp", "-a", site.data("n2"), backup], check=True)
    site.must("demote", "n1")
    site.must("promote", "n2")
    site.crash(*NODES)
    shutil.rmtree(site.data("n2"))
    backup.rename(site.data("n2"))
    site.must("start", "n2")

    assert "--override outdated" in site.run("n2", "promote").reason
    # `move` accepts the override only for a server that the record rules out.
    assert site.cluster.replication().get("outdated") == "n2"

    site.cluster.set_available("n2", forced="n2")
    site.must("promote", "n2")
    assert not site.cluster.replication().get("outdated")


@pytest.mark.long
def test_replica_that_has_lost_only_the_position_is_promoted_by_override(site):
    site.cli("n1", "-n", "15", "flushdb")
    site.write("n1", "second")
    assert site.run("n2", "monitor").code == 0
    assert not site.cluster.replication().get("outdated")

    site.crash(*NODES)
    site.must("start", "n2", "n3")
    site.monitor_all()
    assert site.cluster.to_promote() == {"n2", "n3"}
    assert set(site.cluster.replication()["outdated"].split()) == {"n2", "n3"}
    assert "does not have the cluster's data" in site.run("n2", "promote").reason

    site.cluster.set_available("n2", "n3", forced="n2")
    site.must("promote", "n2")
    site.settle("n2")
    assert site.holders("second") == {"n2", "n3"}
    assert len(site.kept("n3")) == 1

    # n3 keeps its data again, although its position is the same as last time.
    site.must("start", "n1")
    site.settle("n2")
    site.cli("n2", "-n", "15", "flushdb")
    site.write("n2", "third")
    site.crash("n2", "n1")
    site.must("start", "n1")
    site.cluster.set_available("n1", "n3", forced="n1")
    site.must("promote", "n1")
    site.settle("n1")
    assert len(site.kept("n3")) == 2


@pytest.mark.long
def test_primary_that_is_blocked_by_a_script_is_not_serving(site):
    site.cli("n1", "config", "set", "busy-reply-threshold", "100")
    with ThreadPoolExecutor() as pool:
        pool.submit(site.cli, "n1", "eval", "while true do end", "0")
        try:
            reason = site.reason("n1", 191)
        finally:
            site.cli("n1", "script", "kill")

    assert reason.startswith("not serving: cannot query Redis: BUSY")
    site.settle("n1")


@pytest.mark.long
def test_backup_that_is_two_minutes_old_is_promoted_only_by_override(new_site):
    site, backup = new_site, new_site.directory / "backup"
    site.alone()
    site.must("start", "n1")
    site.must("promote", "n1")
    subprocess.run(["cp", "-a", site.data("n1"), backup], check=True)
    for pause in (0, 0, 61, 61):
        time.sleep(pause)
        site.monitor_all()
    site.crash("n1")
    shutil.rmtree(site.data("n1"))
    backup.rename(site.data("n1"))
    site.must("start", "n1")

    assert "older than the cluster has recorded" in site.run("n1", "promote").reason


@pytest.mark.long
def test_primary_that_hangs_on_its_disk_is_succeeded(new_site):
    site, image, data = new_site, new_site.directory / "image", new_site.data("n1")
    make = 'truncate -s 32M "$0"; mkfs.ext4 -q "$0"; mount -o loop "$0" "$1"'
    subprocess.run(["sh", "-ec", make, image, data], check=True)
    with contextlib.ExitStack() as undo:
        undo.callback(subprocess.run, ["umount", "--lazy", data], check=True)
        shutil.chown(data, "redis")
        site.bootstrap()
        site.parameters["failures"] = "1"
        subprocess.run(["fsfreeze", "--freeze", data], check=True)
        undo.callback(subprocess.run, ["fsfreeze", "--unfreeze", data], check=True)

        assert "does not respond" in site.reason("n1", 9)
        site.must("demote", "n1")
        site.must("stop", "n1")
        site.must("promote", "n2")

    assert site.holders("first") == {"n2", "n3"}
