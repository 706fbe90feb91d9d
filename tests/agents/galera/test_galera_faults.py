"""The Galera agent's monitor notices each state in which clients cannot commit."""

import os
import re
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from clusterd.builtin_agents.galera.mariadb import query_mariadb
from tests.agents.delayed_syncs import wrap_program
from tests.agents.galera.members import (
    MARKS,
    THREE_MEMBERS,
    await_monitor,
    clients,
    crash,
    firewall,
    form,
    home,
    insert,
    monitor,
    monitored,
    must,
    options,
    rows,
    shell,
    socket_of,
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


@contextmanager
def throttled(nodes):
    """Let the servers run for a small share of the time, as a large table would."""
    done, pids = threading.Event(), [each.pid() for each in nodes]

    def send(number):
        for pid in pids:
            os.kill(pid, number)

    def throttle():
        while not done.wait(0.002):
            send(signal.SIGSTOP)
            time.sleep(0.4)
            send(signal.SIGCONT)

    with ThreadPoolExecutor() as pool:
        pool.submit(throttle)
        try:
            yield
        finally:
            done.set()


def components(nodes):
    query = "SHOW STATUS LIKE 'wsrep_cluster_status'"
    found = (query_mariadb(socket_of(each), query, seconds=60) for each in nodes)
    return {each["wsrep_cluster_status"] for each in found}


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


def on_small_disk(node):
    return node.having(datadir=str(home(node) / "disk/data"))


def leave_free(node, size):
    """Resize a file on the member's small disk, so that this many bytes are free."""
    disk = home(node) / "disk"
    free = f"$(df -B1 --output=avail {disk} | tail -1)"
    shell(node, f"rm -f {disk}/filler; fallocate -l $(({free} - {size})) {disk}/filler")


def failing_inserts(node):
    """Keep a client inserting more than fits into the table's free pages."""
    handler = "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO SLEEP(0.5)"
    large = "INSERT INTO shop.t SELECT seq + 1000, 0 FROM shop.seq_1_to_20000"
    block = f"BEGIN NOT ATOMIC {handler}; LOOP {large}; END LOOP; END"
    return clients(node, f"DELIMITER //\n{block}")


@pytest.mark.long
def test_full_server_fails_only_if_writes_fail_and_another_has_room(board, nodes):
    first, second = nodes = [on_small_disk(each) for each in nodes]
    form(nodes)
    disk = f"the file system of {home(first)}/disk/data is"

    leave_free(first, 20_000_000)
    assert monitor(first) == (191, f"{disk} nearly full")
    leave_free(first, 0)
    insert(first, 1)
    assert [monitor(first) for _ in range(3)] == [(191, f"{disk} full")] * 3

    leave_free(second, 12_000_000)
    monitor(second)
    with failing_inserts(first):
        assert 9 not in await_monitor(first, 191, "no other server could do better")
        leave_free(second, 100_000_000)
        monitor(second)
        await_monitor(first, 9, f"{disk} full")

    must(first, "demote", "stop", "start")  # The shutdown has freed 12 MiB.
    assert monitor(first) == (190, f"{disk} full; the member joins once it has room")
    assert board.to_promote() == {"n2"}
    assert f"{disk} full" in first.run("promote").reason
    leave_free(first, 100_000_000)
    assert (monitor(first)[0], board.to_promote()) == (0, {"n1", "n2"})


@pytest.mark.long
@THREE_MEMBERS
def test_each_failure_of_a_member_with_a_full_disk_names_the_disk(board, nodes):
    first, second, full = *nodes[:2], on_small_disk(nodes[2])
    form((first, second, full))
    disk = f"the file system of {home(full)}/disk/data is full"

    leave_free(full, 0)
    sql(first, "INSERT INTO shop.t SELECT seq, 0 FROM shop.seq_1_to_20000")
    await_monitor(full, 9, f"{disk}; the server is not in a primary component")
    crash(full)
    assert monitor(full)[1].startswith(disk)

    shell(full, f"rm {home(full)}/disk/data/ibtmp1")
    leave_free(full, 0)  # Not even the recovery of its position can run.
    must(full, "demote", "stop", "start")
    assert monitor(full) == (190, disk)
    assert (board.to_promote(), "n3" in board.told("galera-db")) == (
        {"n1", "n2"},
        False,
    )

    leave_free(full, 200_000_000)
    assert monitor(full)[0] == 0
    must(full, "promote")
    assert rows(full) == rows(first)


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
@THREE_MEMBERS
def test_only_the_member_that_causes_endless_flow_control_fails(nodes):
    first, second, third = nodes[0], with_delayed_syncs(nodes[1]), nodes[2]
    form((first, second, third))

    (home(second) / "hang").touch()
    with clients(first, WRITES):
        patient = second.having(failures="100")
        await_monitor(patient, 191, "caused by this node")
        await_monitor(patient, 191, "the server commits nothing")
        paused = "not serving: commits wait because another member"
        assert 9 not in await_monitor(first, 191, paused)
        await_monitor(second, 9, "the server commits nothing")
        must(second, "stop")

        await_monitor(first, 8)


@pytest.mark.long
@THREE_MEMBERS
def test_dump_with_table_locks_fails_no_server(nodes):
    first, second, _ = nodes
    form(nodes)
    cause = "not serving: replication waits for a table lock"

    with holding(second, "LOCK TABLES shop.t READ LOCAL"):  # As `mariadb-dump` does.
        insert(first, 1, 2, 3)
        assert 9 not in await_monitor(second, 191, cause)

        with clients(first, WRITES):
            assert 9 not in await_monitor(first, 191, "because another member")
            for _ in range(3):
                assert monitor(second)[1].startswith(cause)


@pytest.mark.long
@THREE_MEMBERS
@pytest.mark.parametrize(
    "lock",
    [
        "FLUSH TABLES WITH READ LOCK",
        "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT",
        "SET GLOBAL wsrep_desync=ON; FLUSH TABLES WITH READ LOCK",
    ],
    ids=["flush", "stage", "desync"],
)
def test_backup_lock_is_reported_while_clients_wait_and_fails_no_server(nodes, lock):
    first, second, _ = nodes
    form(nodes)
    cause = "not serving: commits wait for a backup lock"

    with holding(second, lock):
        insert(first, 1, 2, 3)
        assert set(keep_monitoring(nodes, 10)) == {(8, "")}

        with clients(second, WRITES):
            assert 9 not in await_monitor(second, 191, cause)
            for _ in range(3):
                assert monitor(second)[1].startswith(cause)


@pytest.mark.long
def test_backup_lock_is_reported_until_it_ends_although_the_clients_give_up(nodes):
    second = nodes[1]
    form(nodes)
    cause = "not serving: commits wait for a backup lock"
    waiting = "SELECT id, 0 FROM information_schema.processlist WHERE state LIKE '%s'"

    with holding(second, "FLUSH TABLES WITH READ LOCK"):
        with clients(second, "INSERT INTO shop.t VALUES (1, 1)"):
            await_monitor(second, 191, cause)
        wait("no client", lambda: not sql(second, waiting % "Waiting for backup%"))

        assert [monitor(second)[1][: len(cause)] for _ in range(2)] == [cause] * 2

    await_monitor(second, 8)


@pytest.mark.long
@THREE_MEMBERS
def test_checks_during_a_backup_do_not_count_towards_a_restart(nodes):
    second = nodes[1]
    form(nodes)
    with holding(second, "FLUSH TABLES WITH READ LOCK"), clients(second, WRITES):
        await_monitor(second, 191, "not serving: commits wait for a backup lock")

        sql(second, "SET GLOBAL wsrep_reject_queries=ALL")

        assert [monitor(second)[0], monitor(second)[0]] == [191, 9]


@pytest.mark.long
@THREE_MEMBERS
def test_server_with_a_hung_disk_fails_and_is_killed(nodes):
    first, second, third = with_delayed_syncs(nodes[0]), *nodes[1:]
    form((first, second, third))
    insert(first, 1)

    (home(first) / "hang").touch()
    with clients(first, WRITES):
        await_monitor(first, 9)
        stopped = first.having(stop_timeout="1h").run("stop", timeout=36000)

    assert (stopped.code, "killing" in stopped.stderr) == (0, True)
    insert(second, 2)
    (home(first) / "hang").unlink()
    must(first, "start", "promote")
    assert {1, 2} <= rows(first)


@pytest.mark.long
def test_hung_server_is_not_killed_if_the_other_would_lose_its_quorum(nodes):
    first, second = with_delayed_syncs(nodes[0]), nodes[1]
    form((first, second))

    (home(first) / "hang").touch()
    with clients(first, WRITES):
        assert 9 not in await_monitor(first, 191, "would lose its quorum")
        insert(second, -1)

        (home(first) / "hang").unlink()
        await_monitor(first, 8)


@pytest.mark.long
def test_failed_server_of_two_gets_the_time_to_leave_in_good_order(nodes):
    first, second = nodes[0], with_delayed_syncs(nodes[1])
    form((first, second))
    sql(second, "SET GLOBAL read_only=ON")
    await_monitor(second, 9)
    (home(second) / "slow").touch()

    stopped = second.run("stop", timeout=600)

    assert (stopped.code, "killing" in stopped.stderr) == (0, False)
    insert(first, 1)


@pytest.mark.long
def test_frozen_server_fails(nodes):
    form(nodes)
    monitor(nodes[1])

    os.kill(nodes[1].pid(), signal.SIGSTOP)

    await_monitor(nodes[1], 9, "does not respond")
    await_monitor(nodes[0], 9, "quorum lost")
    assert nodes[1].having(stop_timeout="1h").run("stop", timeout=36000).code == 0


@pytest.mark.long
@THREE_MEMBERS
def test_majority_that_meets_again_does_not_wait_for_the_third(nodes):
    first, second, third = nodes
    form(nodes)
    with firewall(third, "5567 drop"), ExitStack() as stack:
        shell(third, "nft add rule inet t c tcp sport 5567 drop")
        for each in (first, second):
            stack.enter_context(firewall(each, "5567 drop"))
        wait("the split", lambda: components(nodes) == {"non-Primary"})
        for each in nodes:
            monitor(each)
        stack.close()

        await_monitor(first, 9, "quorum lost")


@pytest.mark.long
@THREE_MEMBERS
def test_members_without_a_majority_stop_only_if_an_election_would_help(board, nodes):
    first, second, third = nodes
    form(nodes)
    with ExitStack() as stack:
        for each in nodes:
            stack.enter_context(firewall(each, "5567 drop"))
        wait("the split", lambda: components(nodes) == {"non-Primary"})
        for each in nodes:
            monitor(each)
        assert {code for code, _ in keep_monitoring(nodes, 15)} == {191}
        assert "cannot reach n2 on TCP port 5567" in monitor(first)[1]
    wait("the merge", lambda: components(nodes) == {"Primary"})
    assert not any(9 in await_monitor(each, 8) for each in nodes)

    for each in (second, third):
        crash(each)
    board.lose("n2")
    must(third, "demote")
    assert 9 not in await_monitor(first, 191, "not serving: the server is not in a")
    assert "waiting for n2" in monitor(first)[1]
    must(second, "stop", "start")
    assert [monitor(first)[0], monitor(first)[0]] == [191, 9]


@pytest.mark.long
@THREE_MEMBERS
def test_no_server_fails_if_all_disks_hang(nodes):
    nodes = [with_delayed_syncs(each) for each in nodes]
    form(nodes)
    for each in nodes:
        (home(each) / "hang").touch()

    with clients(nodes[0], WRITES):
        seen = keep_monitoring(nodes, 25)

    assert {code for code, _ in seen} == {8, 191}, seen
    assert any("no other server could do better" in reason for _, reason in seen), seen


@pytest.mark.long
@THREE_MEMBERS
def test_replicas_that_apply_a_long_cascade_do_not_fail(nodes):
    """InnoDB deletes such rows itself, so the `Handler` counters stand still."""
    first, *replicas = nodes
    form(nodes)
    columns = "i INT PRIMARY KEY, t INT, a CHAR(32), KEY (a)"
    parent = "FOREIGN KEY (t) REFERENCES t (i) ON DELETE CASCADE"
    sql(first, f"CREATE TABLE shop.u ({columns}, {parent})")
    insert(first, -1)
    sql(first, "INSERT INTO shop.u SELECT seq, -1, MD5(seq) FROM shop.seq_1_to_60000")
    count = "SELECT COUNT(*), 0 FROM shop.u"
    wait("the rows", lambda: all(sql(each, count) == {"60000"} for each in replicas))

    with throttled(replicas):
        sql(first, "DELETE FROM shop.t")
        with clients(first, WRITES):
            seen = keep_monitoring(nodes, 25)
        assert [rows(each) for each in replicas] == [{-1}] * 2  # They are still at it.

    assert [each for each in seen if each[0] not in (8, 191)] == []
    assert not any("commits nothing" in reason for _, reason in seen), seen


@pytest.mark.long
@THREE_MEMBERS
def test_long_schema_change_and_large_transaction_fail_no_server(nodes):
    first = nodes[0]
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
def test_commits_that_wait_for_a_copying_schema_change_are_reported(nodes):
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
        with clients(first, "INSERT INTO shop.u VALUES (0)"):
            await_monitor(first, 191, "commits")
            assert monitor(first) == (191, waiting)
        with clients(first, WRITES), clients(second, WRITES):
            await_monitor(second, 191, waiting)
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

    assert [each for each in seen if each[0] not in (8, 191)] == []
    assert not any(reason.startswith("not serving") for _, reason in seen), seen
    assert sql(nodes[1], "SELECT i, j FROM shop.t WHERE j > 0")


@pytest.mark.long
def test_donor_names_a_blocked_port_and_is_not_asked_again(board, nodes):
    first, second = nodes
    form(nodes)
    must(second, "stop")
    insert(first, 1)
    must(first, "stop")
    (home(first) / "data/galera.cache").unlink()  # Only a full transfer has that row.
    must(second, "start")
    must(first, "start", "promote")

    with firewall(second, "4444 drop"), clients(first, WRITES):
        with ThreadPoolExecutor() as pool:
            joining = pool.submit(second.run, "promote", timeout=300)
            await_monitor(first, 191, "not serving: commits wait for a state transfer")
            assert monitor(first)[1].endswith("a firewall blocks TCP port 4444 of n2")
            assert joining.result().code == 1

        with monitored(first):
            must(second, "stop", "start")
        assert board.to_promote() == {"n1"}
        assert "port 4444 cannot be reached" in monitor(second)[1]


@THREE_MEMBERS
@pytest.mark.long
def test_writer_is_not_the_donor(nodes):
    first, second, last = nodes
    form(nodes)
    for number, (writer, idle) in enumerate([(second, first), (first, second)]):
        must(last, "stop")
        shutil.rmtree(home(last) / "data")
        for each in (first, second):
            monitor(each)
        insert(writer, number)
        with monitored(first), monitored(second):
            must(last, "start")
        must(last, "promote")

        log = (last.directory / "db.log").read_text()
        assert re.findall(r"Selected \S+ \((\w+)\)", log) == [home(idle).name]


@THREE_MEMBERS
@pytest.mark.long
@pytest.mark.parametrize("blocked", [1, 2])
def test_donor_is_a_member_that_can_reach_the_joiner(nodes, blocked):
    first, second, last = nodes
    form(nodes)
    insert(first, 1)
    must(last, "stop")
    shutil.rmtree(home(last) / "data")
    for each in (first, second):
        await_monitor(each, 8)  # This withdraws the results from before the join.

    with firewall(last, f"4444 ip saddr 192.0.2.{blocked} drop"):
        with monitored(first), monitored(second):
            must(last, "start")
        must(last, "promote")

    assert rows(last) == {1}
