"""One pair of Galera servers: settings, the monitor's checks and a forced bootstrap."""

import re
import shutil
from dataclasses import replace

import pytest

from tests.agents.galera.members import (
    MARKS,
    await_monitor,
    firewall,
    form,
    home,
    insert,
    members,
    monitor,
    monitored,
    must,
    options,
    rows,
    sql,
)
from tests.agents.runner import PATH

pytestmark = [*MARKS, pytest.mark.light]


@pytest.fixture(scope="module")
def site():
    with members(2) as (board, nodes):
        form(nodes)
        yield board, nodes


@pytest.fixture
def nodes(site):
    for each in site[1]:
        await_monitor(each, 8)
    return site[1]


def rehearse_soon(node):
    (node.directory / "db.rehearsal").unlink()


def validate(node):
    outcome = node.run("validate-all", level=10)
    return outcome.code, outcome.reason


def test_data_is_where_the_option_file_says(nodes):
    for each in nodes:
        assert (home(each) / "data/shop/t.ibd").exists()
        assert list((home(each) / "former").iterdir()) == []
        assert validate(each) == (0, "")


def test_report_has_the_state_and_the_position(nodes):
    (seqno,) = sql(
        nodes[0],
        "SELECT variable_value, 0 FROM information_schema.global_status"
        " WHERE variable_name = 'wsrep_last_committed'",
    )

    lines = nodes[0].run("report").stdout.splitlines()

    assert lines == ["galera=Synced", f"seqno={seqno}", "members=2", "queue=0"]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("binlog_format=MIXED", "Only binlog_format"),
        ("max_conections=9", "unknown variable 'max_conections=9'"),
        ("user=nosuch", "user `nosuch` does not exist"),
        ("wsrep_sst_method=nosuch", "needs `wsrep_sst_nosuch`"),
    ],
)
def test_validation_and_monitor_say_why_a_member_could_not_start(nodes, line, cause):
    with options(nodes[0], line):
        code, reason = validate(nodes[0])
        assert (code, cause in reason) == (2, True), reason

        rehearse_soon(nodes[0])
        await_monitor(nodes[0], 191, cause)


def test_changed_cluster_name_is_reported_before_and_at_a_restart(nodes):
    with options(nodes[1], "wsrep_cluster_name=shop;db"):
        rehearse_soon(nodes[1])
        await_monitor(nodes[1], 191, "but would start with `shop;db`")
        must(nodes[1], "demote")

        refused = nodes[1].run("promote")

    assert "`shop;db` here, but the running members have `my_wsrep" in refused.reason
    must(nodes[1], "promote")


def test_member_gets_a_new_copy_after_an_interrupted_transfer(nodes):
    first, second = nodes
    data, tool = home(second) / "data", home(second) / "wsrep_sst_partial"
    tool.write_text(
        f"#!/bin/sh\ncp -a {data}.old/mysql {data}.old/ibdata1 {data}\nexit 32\n"
    )
    tool.chmod(0o755)
    joiner = replace(second, extra={**second.extra, "PATH": f"{home(second)}:{PATH}"})
    must(second, "stop")
    data.rename(f"{data}.old")
    with monitored(first):
        must(second, "start")
        with options(second, "wsrep_sst_method=partial"):
            assert joiner.run("promote", timeout=60).code == 1
        assert (data / "ibdata1").exists()

        must(second, "demote", "stop", "start", "promote")

    assert rows(second) == rows(first)
    shutil.rmtree(f"{data}.old")


def test_member_that_cannot_reach_a_running_one_advises_no_bootstrap(nodes):
    must(nodes[1], "demote")

    with firewall(nodes[0], "5567 drop"):
        code, reason = monitor(nodes[1])
        refused = nodes[1].run("promote")

    assert (code, "n1 on TCP port 5567" in reason) == (190, True), reason
    assert "remove" not in reason + refused.reason
    assert "n1 on TCP port 5567" in refused.reason
    must(nodes[1], "promote")


def test_validation_finds_a_foreign_server_and_a_loopback_address(nodes):
    other = replace(nodes[0], instance="other")
    assert "that the cluster did not start" in validate(other)[1]

    local = nodes[0].having(members="n1=localhost n2=192.0.2.2")
    assert "cannot reach this node" in validate(local)[1]


def test_monitor_reports_a_changed_directory_and_a_wrong_transfer_password(nodes):
    changes = ("datadir=/srv/new", "socket=/srv/sock", "wsrep_sst_method=mariabackup")
    with options(nodes[0], *changes, 'wsrep_sst_auth="backup:a b"'):
        rehearse_soon(nodes[0])
        await_monitor(nodes[0], 191, "but would start on /srv/new")
        assert "cannot log in with `wsrep_sst_auth`" in monitor(nodes[0])[1]

        sql(nodes[0], "CREATE USER backup@localhost IDENTIFIED BY 'a b'")
        assert "cannot log in" not in monitor(nodes[0])[1]


def test_monitor_reports_the_blocked_ports_of_a_transfer(nodes):
    with firewall(nodes[1], "4444 drop", "5568 reject"):
        rehearse_soon(nodes[0])
        await_monitor(nodes[0], 191, "n2 could not rejoin")
        assert monitor(nodes[0])[1].endswith("blocks its port 5568, 4444")


@pytest.mark.parametrize(("is_empty", "ports"), [(False, "5568"), (True, "4444,5568")])
def test_member_does_not_ask_for_a_blocked_transfer(site, nodes, is_empty, ports):
    """The attempt would block the donor's commits until its connection times out."""
    board, (first, second) = site
    must(second, "stop")
    if is_empty:
        shutil.rmtree(home(second) / "data")
    with firewall(second, "4444 drop", "5568 reject"):
        with monitored(first):
            must(second, "start")
        assert board.to_promote() == {"n1"}
        code, reason = monitor(second)
        assert (code, f"port {ports} cannot be reached" in reason) == (190, True), (
            reason
        )
        assert second.run("promote").reason == reason

    monitor(first)
    assert monitor(second)[0] == 0
    must(second, "promote")
    assert rows(second) == rows(first)


def test_transfer_that_is_refused_with_a_reset_names_the_ports(nodes):
    """No test can tell such a firewall from a port on which nothing listens."""
    first, second = nodes
    must(second, "stop")
    insert(first, 99)
    with monitored(first):
        must(second, "start")

    with firewall(second, "{4444, 5568} reject with tcp reset"):
        reason = second.run("promote", timeout=120).reason

    assert "Check that n1 can reach TCP ports 5568 and 4444 of n2" in reason
    with monitored(first):
        must(second, "stop", "start", "promote")
    sql(first, "DELETE FROM shop.t")


def test_read_only_server_fails_only_while_a_peer_can_commit(nodes):
    first, second = nodes
    for each in nodes:
        sql(each, "SET GLOBAL read_only=ON")
        assert monitor(each)[0] == 191
    assert monitor(first) == (191, "not serving: `read_only` is ON")

    sql(second, "SET GLOBAL read_only=OFF")
    assert [monitor(second)[0], monitor(first)[0]] == [8, 9]
    sql(first, "SET GLOBAL read_only=OFF")


def test_data_that_galera_has_refused_as_ahead_stays_refused(nodes):
    """Galera itself would accept it, once the cluster has passed its seqno."""
    second, data = nodes[1], home(nodes[1]) / "data"
    must(second, "stop")
    state, history = data / "grastate.dat", data / "clusterd-history"
    original = {each: each.read_text() for each in (state, history)}
    state.write_text(re.sub(r"seqno:.*", "seqno: 999", original[state]))
    with monitored(nodes[0]):
        must(second, "start")
        assert "has applied" in second.run("promote", timeout=120).reason
        must(second, "stop", "start")

    assert "had more commits than the running cluster" in monitor(second)[1]
    for file, text in original.items():
        file.write_text(text)
    with monitored(nodes[0]):
        must(second, "stop", "start", "promote")


def test_commits_that_a_forced_bootstrap_has_left_out_are_kept(site, nodes):
    """The cluster passes their seqno, so Galera itself would accept the member."""
    board, (first, second) = site
    must(first, "stop")
    insert(second, 1)
    must(second, "stop")
    must(first.having(members="n1=192.0.2.1"), "start", "promote")
    insert(first, *range(10, 20))

    must(second, "start")

    code, reason = monitor(second)
    assert (code, "only up to a bootstrap" in reason) == (190, True), reason
    assert board.to_promote() == {"n1"}
    assert "could lose commits" in second.run("promote").reason
    must(first, "demote")
    assert "n1 has the highest seqno, but the data of n2" in monitor(first)[1]
    assert board.to_promote() == set()
    must(first, "stop")
    must(second.having(members="n2=192.0.2.2"), "promote")
    assert rows(second) == {1}
