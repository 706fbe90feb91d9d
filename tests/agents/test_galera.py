"""The Galera agent with real servers on two hosts: failures lose no data."""

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from clusterd.builtin_agents.galera.mariadb import query_mariadb
from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.namespaces import two_machines
from tests.agents.runner import AGENTS, PATH, Resource
from tests.agents.test_conformance import judged

SYSTEM = "/usr/sbin:/usr/bin"
pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.getuid() != 0, reason="network namespaces need root"),
    pytest.mark.skipif(
        shutil.which("mariadbd", path=SYSTEM) is None
        or not Path("/usr/lib/galera/libgalera_smm.so").exists()
        or shutil.which("rsync", path=SYSTEM) is None,
        reason="mariadb-server, galera-4 or rsync is not installed",
    ),
]

CONFIG = """[mariadbd]
binlog_format=ROW
innodb_autoinc_lock_mode=2
innodb_buffer_pool_size=16M
innodb_log_file_size=8M
innodb_flush_log_at_trx_commit=1
wsrep_provider_options="gcache.size=8M"
"""


@pytest.fixture
def folder() -> Iterator[Path]:
    """Make a folder that the server's own user may enter: that of pytest is closed."""
    with tempfile.TemporaryDirectory(prefix="clusterd-galera-") as made:
        Path(made).chmod(0o755)
        yield Path(made)


@pytest.fixture
def board(folder: Path) -> Cluster:
    """Give both nodes one cluster."""
    return Cluster(folder)


@pytest.fixture
def nodes(folder: Path, board: Cluster) -> Iterator[tuple[Resource, Resource]]:
    """Describe a member on each of two machines, without any data."""
    config = folder / "my.cnf"
    config.write_text(CONFIG)
    with two_machines() as machines:
        made = []
        for number, machine in enumerate(machines, 1):
            home = folder / f"n{number}"
            home.mkdir()
            made.append(
                Resource(
                    agent=AGENTS / "Galera",
                    directory=home / "run",
                    parameters={
                        "members": "n1=192.0.2.1 n2=192.0.2.2",
                        "config": str(config),
                        "datadir": str(home / "data"),
                        "socket": str(home / "socket/sock"),
                    },
                    instance="db",
                    inside=machine.inside,
                    extra=board.surroundings(f"n{number}"),
                )
            )
        try:
            yield made[0], made[1]
        finally:
            for each in made:
                _crash(each)
                each.run("stop")


def _crash(node: Resource) -> None:
    """Kill the server, as a power loss would."""
    with suppress(FileNotFoundError, ProcessLookupError):
        os.killpg(node.pid(), signal.SIGKILL)


def _must(node: Resource, *actions: str) -> None:
    for action in actions:
        outcome = node.run(action, timeout=60)
        assert outcome.code == 0, (action, outcome.reason, outcome.stderr)


def _sql(node: Resource, text: str) -> set[str]:
    return set(query_mariadb(node.parameters["socket"], text, seconds=20))


def _client(node: Resource, text: str) -> subprocess.Popen[bytes]:
    """Let a client do something that may take a while."""
    socket = node.parameters["socket"]
    return subprocess.Popen(
        ["mariadb", f"--socket={socket}", "--execute", text],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


_wait = partial(wait_until, timeout=60, interval=0.2)


def _form(nodes: tuple[Resource, Resource]) -> None:
    """Bootstrap a two-member cluster and create a table."""
    for each in nodes:
        _must(each, "start")
    for each in nodes:
        _must(each, "promote")
    _sql(nodes[0], "CREATE DATABASE shop")
    _sql(nodes[0], "CREATE TABLE shop.t (i INT PRIMARY KEY, j INT)")


@pytest.mark.long
def test_cluster_bootstraps_joins_and_survives_a_full_outage(
    nodes: tuple[Resource, Resource], board: Cluster
) -> None:
    first, second = nodes
    assert first.run("monitor").code == 7
    _must(first, "start")
    waiting = first.run("monitor", interval=10)
    assert (waiting.code, "waiting for n2" in waiting.reason) == (190, True)
    _must(second, "start")
    assert board.to_promote() == {"n1"}
    assert second.run("promote").code == 1
    _must(first, "promote")
    assert board.to_promote() == {"n1", "n2"}
    _must(second, "promote")
    assert [node.run("monitor", interval=10).code for node in nodes] == [8, 8]
    _sql(first, "CREATE DATABASE shop")
    _sql(first, "CREATE TABLE shop.t (i INT PRIMARY KEY, j INT)")
    _sql(second, "INSERT INTO shop.t VALUES (1, 1)")

    # The first is lost; the second ends in good order, writes on alone, and is lost.
    _must(first, "demote", "stop")
    _sql(second, "INSERT INTO shop.t VALUES (2, 2)")
    _crash(second)
    assert second.run("monitor", interval=10).code == 7
    board.lose("n2")
    _must(first, "start")
    assert board.to_promote() == set()
    _must(second, "start")

    assert board.to_promote() == {"n2"}
    _must(second, "promote")
    _must(first, "promote")
    assert _sql(first, "SELECT i, j FROM shop.t") == {"1", "2"}
    _must(first, "demote", "stop", "stop")
    _must(second, "stop")
    assert [node.run("monitor").code for node in nodes] == [7, 7]


@pytest.mark.long
def test_slow_or_full_server_is_degraded_but_keeps_running(
    nodes: tuple[Resource, Resource],
) -> None:
    first, second = (each.having(extra_port="3333") for each in nodes)
    # MariaDB 11 does not let `wsrep_provider_options` change at run time.
    config = Path(second.parameters["config"]).with_name("slow.cnf")
    config.write_text(
        CONFIG.replace("gcache", "gcs.fc_limit=1;gcs.fc_factor=0.1;gcache")
    )
    second = second.having(config=str(config))
    _form((first, second))
    assert second.run("monitor", interval=10).code == 8
    reader = _client(second, "LOCK TABLES shop.t READ; SELECT SLEEP(60)")
    write = "INSERT INTO shop.t VALUES (CONNECTION_ID(), 1)"
    writers = [_client(first, write) for _ in range(20)]
    try:

        def reason() -> str:
            return second.run("monitor", interval=10).reason

        _wait("slowness", lambda: "% of the time, caused by this node" in reason())
        assert second.run("monitor", interval=10).code == 191
    finally:
        reader.kill()
        for each in (reader, *writers):
            each.wait()

    word = "shibboleth"
    _sql(first, f"CREATE USER probe@localhost IDENTIFIED BY '{word}'")
    _sql(first, "SET GLOBAL max_connections=10")
    probe = first.having(check_user="probe", check_password=word)
    clients = [_client(first, "SELECT SLEEP(60)") for _ in range(15)]
    try:
        alone = probe.having(extra_port="")
        full = "Too many connections"
        _wait(full, lambda: full in alone.run("monitor", interval=10).reason)
        assert alone.run("monitor", interval=10).code == 191
        assert probe.run("monitor", interval=10).code == 8
    finally:
        for each in clients:
            each.kill()
            each.wait()


@pytest.mark.long
def test_failed_join_reports_its_cause(
    nodes: tuple[Resource, Resource], folder: Path
) -> None:
    first, second = nodes
    _form(nodes)
    _must(second, "demote", "stop")
    state = Path(second.parameters["datadir"], "grastate.dat")
    lines = state.read_text().splitlines()
    ahead = ["seqno: 999" if line.startswith("seqno") else line for line in lines]
    state.write_text("\n".join(ahead) + "\n")
    _must(second, "start")
    assert "has applied" in second.run("promote", timeout=60).reason
    _must(second, "stop")

    tool = folder / "wsrep_sst_endless"
    tool.write_text("#!/bin/sh\nexec sleep 600\n")
    tool.chmod(0o755)
    shutil.rmtree(second.parameters["datadir"])
    surroundings = {**(second.extra or {}), "PATH": f"{folder}:{PATH}"}
    slow = replace(second, extra=surroundings).having(
        extra_args="--wsrep-sst-method=endless"
    )
    _must(slow, "start")
    assert "state transfer still running" in slow.run("promote", timeout=15).reason
    assert first.run("monitor", interval=10).code in (8, 191)


@pytest.mark.long
def test_server_that_dies_during_a_transfer_is_not_reported_as_slow(
    nodes: tuple[Resource, Resource], folder: Path
) -> None:
    first, second = nodes
    tool = folder / "wsrep_sst_fatal"
    tool.write_text(
        '#!/bin/sh\nwhile [ "$1" != --parent ]; do shift; done\n'
        'kill -KILL "$2"\nsleep 600\n'
    )
    tool.chmod(0o755)
    surroundings = {**(second.extra or {}), "PATH": f"{folder}:{PATH}"}
    joiner = replace(second, extra=surroundings).having(
        extra_args="--wsrep-sst-method=fatal"
    )
    _must(first, "start")
    _must(joiner, "start")
    _must(first, "promote")
    reason = joiner.run("promote", timeout=60).reason
    assert "is gone" in reason
    assert "timeout" not in reason


@pytest.mark.long
def test_prepared_transactions_without_a_binlog_do_not_prevent_start(
    nodes: tuple[Resource, Resource], board: Cluster
) -> None:
    keep = "--log-bin=changes --innodb-flush-log-at-timeout=2700"
    first = nodes[0].having(members="n1=192.0.2.1", extra_args=keep)
    _must(first, "start", "promote")
    _sql(first, "CREATE DATABASE shop")
    _sql(first, "CREATE TABLE shop.t (i INT PRIMARY KEY)")
    _client(first, "SET wsrep_on=OFF; INSERT INTO shop.t VALUES (1)").wait()
    _crash(first)
    for each in Path(first.parameters["datadir"]).glob("changes.*"):
        each.unlink()

    _must(first, "start")

    assert board.told("galera-db")["n1"].endswith(":torn")
    _must(first, "promote")


@pytest.mark.long
def test_single_member_passes_the_conformance_tests(
    nodes: tuple[Resource, Resource],
) -> None:
    alone = nodes[0].having(members="node1=192.0.2.1")
    given = [f"--agent-param={name}={word}" for name, word in alone.parameters.items()]

    code, told = judged(alone.agent, *given, inside=alone.inside)

    assert code == 0, told
