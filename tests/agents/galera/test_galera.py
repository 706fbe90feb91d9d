"""The Galera agent with real servers on two hosts: failures lose no data."""

import shutil
from dataclasses import replace

import pytest

from clusterd.builtin_agents.galera.mariadb import query_mariadb
from tests.agents.galera.members import (
    MARKS,
    THREE_MEMBERS,
    await_monitor,
    clients,
    crash,
    form,
    home,
    monitor,
    must,
    socket_of,
    sql,
)
from tests.agents.runner import PATH, judged

pytestmark = MARKS


@pytest.fixture
def folder(nodes):
    return home(nodes[1])


@pytest.mark.long
def test_cluster_bootstraps_joins_and_survives_a_full_outage(nodes, board):
    first, second = nodes
    assert first.run("monitor").code == 7
    must(first, "start")
    waiting = first.run("monitor", interval=10)
    assert waiting.code == 190
    assert waiting.reason.startswith("in progress: waiting for n2")
    must(second, "start")
    assert board.to_promote() == {"n1"}
    assert second.run("promote").code == 1
    must(first, "promote")
    assert board.to_promote() == {"n1", "n2"}
    must(second, "promote")
    assert [node.run("monitor", interval=10).code for node in nodes] == [8, 8]
    sql(first, "CREATE DATABASE shop")
    sql(first, "CREATE TABLE shop.t (i INT PRIMARY KEY, j INT)")
    sql(second, "INSERT INTO shop.t VALUES (1, 1)")

    # The first is lost; the second ends in good order, writes on alone, and is lost.
    must(first, "demote", "stop")
    sql(second, "INSERT INTO shop.t VALUES (2, 2)")
    crash(second)
    assert second.run("monitor", interval=10).code == 7
    board.lose("n2")
    must(first, "start")
    assert board.to_promote() == set()
    must(second, "start")

    assert board.to_promote() == {"n2"}
    must(second, "promote")
    must(first, "promote")
    assert sql(first, "SELECT i, j FROM shop.t") == {"1", "2"}
    must(first, "demote", "stop", "stop")
    must(second, "stop")
    assert [node.run("monitor").code for node in nodes] == [7, 7]


@pytest.mark.long
@THREE_MEMBERS
def test_crashed_server_joins_only_after_its_eviction(nodes):
    """Both changes in one view can cost the other members their primary component."""

    def views():
        query = "SHOW STATUS LIKE 'wsrep_cluster_conf_id'"
        (number,) = query_mariadb(socket_of(nodes[0]), query, seconds=60).values()
        return int(number)

    form(nodes)
    before = views()

    crash(nodes[2])
    must(nodes[2], "demote", "promote")
    assert views() == before + 2

    must(nodes[2], "demote")
    rejoined = nodes[2].run("promote", timeout=120)
    assert (rejoined.code, "eviction" in rejoined.stderr) == (0, False)


@pytest.mark.long
def test_extra_port_shows_that_a_full_server_still_works(nodes):
    first, second = (each.having(extra_port="3333") for each in nodes)
    form((first, second))
    word = "shibboleth"
    sql(first, f"CREATE USER probe@localhost IDENTIFIED BY '{word}'")
    sql(first, "SET GLOBAL max_connections=10")
    probe = first.having(check_user="probe", check_password=word)
    reads = "DELIMITER //\nFOR i IN 1..900 DO SELECT SLEEP(0.1); END FOR"

    with clients(first, *[reads] * 15):
        await_monitor(probe, 191, "used up max_connections")

        reason = "clients have used up max_connections; close some, or raise the limit"
        warning = (191, reason)
        assert [monitor(probe), monitor(probe)] == [warning, warning]
        assert "(check 1 of 2)" in monitor(probe.having(extra_port=""))[1]


@pytest.mark.long
def test_join_that_times_out_reports_the_running_transfer(nodes, folder):
    first, second = nodes
    form(nodes)
    must(second, "stop")

    tool = folder / "wsrep_sst_endless"
    tool.write_text("#!/bin/sh\nexec sleep 600\n")
    tool.chmod(0o755)
    shutil.rmtree(home(second) / "data")
    surroundings = {**(second.extra or {}), "PATH": f"{folder}:{PATH}"}
    slow = replace(second, extra=surroundings).having(
        extra_args="--wsrep-sst-method=endless"
    )
    must(slow, "start")
    assert "state transfer still running" in slow.run("promote", timeout=15).reason
    assert first.run("monitor", interval=10).code in (8, 191)


@pytest.mark.long
def test_server_that_dies_during_a_transfer_is_not_reported_as_slow(nodes, folder):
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
    must(first, "start")
    must(joiner, "start")
    must(first, "promote")
    reason = joiner.run("promote", timeout=60).reason
    assert "is gone" in reason
    assert "timeout" not in reason


@pytest.mark.long
def test_prepared_transactions_without_a_binlog_do_not_prevent_start(nodes, board):
    keep = "--log-bin=changes --innodb-flush-log-at-timeout=2700"
    first = nodes[0].having(members="n1=192.0.2.1", extra_args=keep)
    must(first, "start", "promote")
    sql(first, "CREATE DATABASE shop")
    sql(first, "CREATE TABLE shop.t (i INT PRIMARY KEY)")
    with clients(first, "SET wsrep_on=OFF; INSERT INTO shop.t VALUES (1)") as started:
        started[0].wait()
    crash(first)
    for each in home(first).glob("data/changes.*"):
        each.unlink()

    must(first, "start")

    assert board.told("galera-db")["n1"].endswith(":torn")
    must(first, "promote")


@pytest.mark.long
def test_single_member_passes_the_conformance_tests(
    nodes,
):
    alone = nodes[0].having(members="node1=192.0.2.1")
    given = [f"--agent-param={name}={word}" for name, word in alone.parameters.items()]

    code, told = judged(alone.agent, *given, inside=alone.inside)

    assert code == 0, told
