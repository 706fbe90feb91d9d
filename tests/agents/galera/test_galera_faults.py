"""The Galera agent's monitor notices each state in which clients cannot commit."""

import os
import signal
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.agents.delayed_syncs import wrap_program
from tests.agents.galera.members import (
    MARKS,
    THREE_MEMBERS,
    await_monitor,
    clients,
    form,
    home,
    insert,
    monitor,
    must,
    options,
    rows,
    shell,
    sql,
    wait,
)

pytestmark = MARKS

BUSY_SECONDS = 600
WRITES = """DELIMITER //
LOOP INSERT INTO shop.t VALUES (CONNECTION_ID(), 0) ON DUPLICATE KEY UPDATE j = j + 1;
END LOOP"""


def with_delayed_syncs(node):
    wrapper = wrap_program(Path("/usr/sbin/mariadbd"), home(node))
    return node.having(binary=str(wrapper))


@contextmanager
def holding(node, lock):
    with clients(node, f"{lock}; DO SLEEP(600)"):
        query = "SELECT id, 0 FROM information_schema.processlist"
        wait("the lock", lambda: sql(node, f"{query} WHERE state = 'User sleep'"))
        yield


def keep_monitoring(nodes, seconds):
    """Return all results of the monitors, which run every few seconds."""
    until, seen = time.monotonic() + seconds, []
    while time.monotonic() < until:
        seen += [monitor(each) for each in nodes]
        time.sleep(3)
    return seen


@pytest.mark.long
@pytest.mark.parametrize(
    "setting", ["tx_read_only=ON", "wsrep_reject_queries=ALL", "wsrep_on=OFF"]
)
def test_server_that_refuses_or_does_not_replicate_commits_fails(nodes, setting):
    form(nodes)

    sql(nodes[1], f"SET GLOBAL {setting}")

    assert [monitor(nodes[1])[0], monitor(nodes[1])[0]] == [191, 9]


@pytest.mark.long
def test_read_only_in_the_option_file_causes_no_restart(nodes):
    with options(nodes[1], "read_only=ON"):
        form(nodes)

        assert await_monitor(nodes[1], 191, "not serving: `read_only` is ON") == {191}


@pytest.mark.long
def test_read_only_server_that_has_not_failed_may_shut_down_slowly(nodes):
    first, second = nodes[0], with_delayed_syncs(nodes[1])
    with options(second, "read_only=ON"):
        form((first, second))
        await_monitor(second, 191, "not serving")
        (home(second) / "slow").touch()

        stopped = second.run("stop", timeout=120)

    assert (stopped.code, "killing" in stopped.stderr) == (0, False)


@pytest.mark.long
def test_full_disk_is_a_warning_then_a_failure_and_delays_the_rejoin(site):
    board, (first, second) = site
    disk = home(second) / "disk"
    second = second.having(datadir=str(disk / "data"))
    form((first, second))
    free = f"$(df -B1 --output=avail {disk} | tail -1)"

    shell(second, f"fallocate -l $(({free} - 20000000)) {disk}/filler")
    assert monitor(second) == (191, f"the file system of {disk}/data is nearly full")

    shell(second, f"fallocate -l {free} {disk}/rest")
    await_monitor(second, 9, "is full")
    must(second, "stop")
    shell(second, f"rm {disk}/rest; fallocate -l $(({free} - 1000000)) {disk}/rest")
    must(second, "start")
    assert (monitor(second)[0], board.to_promote()) == (190, {"n1"})

    shell(second, f"rm {disk}/rest")
    assert (monitor(second)[0], board.to_promote()) == (0, {"n1", "n2"})


@pytest.mark.long
def test_idle_clients_that_use_up_the_connections_cause_no_restart(nodes):
    form(nodes)
    sql(nodes[0], "CREATE USER shop@localhost")
    sql(nodes[0], "SET GLOBAL max_connections=10")

    with clients(nodes[0], *["DO SLEEP(600)"] * 12, user="shop"):
        await_monitor(nodes[0], 191, "not serving: clients have used up")
        assert [monitor(nodes[0])[0] for _ in range(3)] == [191] * 3


@pytest.mark.long
def test_busy_server_that_has_no_connection_for_the_monitor_does_not_fail(nodes):
    first, second = nodes
    form(nodes)
    sql(first, "SET GLOBAL max_connections=10")
    writes = WRITES.replace("END LOOP", "DO SLEEP(0.5); END LOOP")

    with clients(first, *[writes] * 11):  # They also take the administrator's.
        wait("all clients to commit", lambda: len(rows(second)) == 11)

        assert [monitor(first)[0] for _ in range(3)] == [191] * 3


@pytest.mark.long
def test_only_the_member_that_causes_endless_flow_control_fails(nodes):
    first, second = nodes
    form(nodes)

    with holding(second, "LOCK TABLES shop.t READ"), clients(first, WRITES):
        patient = second.having(failures="100")
        await_monitor(patient, 191, "caused by this node")
        await_monitor(patient, 191, "the server commits nothing")
        paused = "not serving: commits wait because another member"
        assert 9 not in await_monitor(first, 191, paused)
        await_monitor(second, 9, "the server commits nothing")
        must(second, "demote")

        await_monitor(first, 8)


@pytest.mark.long
def test_dump_with_table_locks_fails_no_server_while_no_commit_waits(nodes):
    first, second = nodes
    form(nodes)

    with holding(second, "LOCK TABLES shop.t READ LOCAL"):  # As `mariadb-dump` does.
        insert(first, 1, 2, 3)

        await_monitor(second, 191, "the server commits nothing")
        code, reason = monitor(second)
        assert (code, reason.startswith("not serving")) == (191, True), reason
        insert(first, 4)


@pytest.mark.long
def test_backup_lock_fails_a_server_only_while_its_own_clients_wait(nodes):
    first, second = nodes
    form(nodes)

    with holding(second, "FLUSH TABLES WITH READ LOCK"):
        insert(first, 1, 2, 3)
        assert set(keep_monitoring(nodes, 15)) == {(8, "")}

        with clients(second, WRITES):
            await_monitor(second, 9, "commits wait for a backup lock")


@pytest.mark.long
def test_server_with_a_hung_disk_fails_and_is_killed(nodes):
    first, second = with_delayed_syncs(nodes[0]), nodes[1]
    form((first, second))
    insert(first, 1)

    (home(first) / "hang").touch()
    with clients(first, WRITES):
        await_monitor(first, 9)
        stopped = first.having(stop_timeout="1h").run("stop", timeout=36000)

    assert (stopped.code, "killing" in stopped.stderr) == (0, True)
    (home(first) / "hang").unlink()
    must(second, "demote")
    must(first, "start")
    monitor(second)
    must(second, "promote")
    assert 1 in rows(second)


@pytest.mark.long
def test_frozen_server_fails(nodes):
    form(nodes)

    os.kill(nodes[1].pid(), signal.SIGSTOP)

    await_monitor(nodes[1], 9, "does not respond")
    must(nodes[1], "stop")


@pytest.mark.long
def test_long_schema_change_and_large_transaction_fail_no_server(nodes):
    first, _ = nodes
    form(nodes)
    sql(first, "CREATE TABLE shop.heap AS SELECT seq FROM shop.seq_1_to_15000")
    # Without a key, the applier scans the table for each row.
    delete = "DELETE FROM shop.heap ORDER BY seq DESC"
    check = "CHECK (SHA2(REPEAT(j, 10000000), 512) IS NOT NULL)"
    insert(first, *range(-300, 0))

    for statement in (delete, f"ALTER TABLE shop.t ADD {check}"):
        with clients(first, statement, WRITES):
            seen = keep_monitoring(nodes, 20)
        assert {code for code, _ in seen} <= {8, 191}, seen


@pytest.mark.long
def test_schema_change_after_a_long_comment_fails_no_server(nodes):
    """`SHOW PROCESSLIST` has only the first 100 characters of a statement."""
    first, second = nodes
    form(nodes)
    sql(first, "CREATE TABLE shop.u (i INT PRIMARY KEY)")
    sql(first, "INSERT INTO shop.u SELECT seq FROM shop.seq_1_to_9999")
    check = "CHECK (SHA2(REPEAT(i, 2000000), 512) IS NOT NULL)"
    change = f"/* {'migration ' * 10}*/ ALTER TABLE shop.u ADD {check}"
    running = "SELECT id, 0 FROM information_schema.processlist WHERE info LIKE '/*%'"
    waiting = "not serving: commits wait for a schema change"

    with clients(first, f"EXECUTE IMMEDIATE '{change}'"):
        wait("the schema change", lambda: sql(second, running))
        with clients(first, WRITES):
            await_monitor(first, 191, "commits")
            assert monitor(first) == (191, waiting)


@pytest.mark.long
@THREE_MEMBERS  # Of two, a stalled one would not fail anyway.
def test_busy_servers_with_slow_syncs_neither_fail_nor_stop_serving(nodes):
    nodes = [with_delayed_syncs(each) for each in nodes]
    form(nodes)
    spin = ["timeout", str(2 * BUSY_SECONDS), "sh", "-c", "while :; do :; done"]
    reads = "DO BENCHMARK(1000000000000, MD5('a'))"

    with ExitStack() as stack:
        load = []
        for _ in range(len(os.sched_getaffinity(0))):
            load.append(stack.enter_context(subprocess.Popen(spin)))
            stack.callback(load[-1].terminate)
        for each in nodes:
            (home(each) / "slow").touch()
        load += stack.enter_context(clients(nodes[0], *[WRITES] * 32, reads, reads))
        seen = keep_monitoring(nodes, BUSY_SECONDS)
        assert {each.poll() for each in load} == {None}

    assert {code for code, _ in seen} <= {8, 191}, seen
    assert not any(reason.startswith("not serving") for _, reason in seen), seen
    assert sql(nodes[1], "SELECT i, j FROM shop.t WHERE j > 0")
