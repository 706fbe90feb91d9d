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


@pytest.mark.variation_except_first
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


@pytest.mark.variation
def test_changed_cluster_name_is_reported_before_and_at_a_restart(nodes):
    with options(nodes[1], "wsrep_cluster_name=shop;db"):
        rehearse_soon(nodes[1])
        await_monitor(nodes[1], 191, "but would start with `shop;db`")
        must(nodes[1], "demote")

        refused = nodes[1].run("promote")

    assert "`shop;db` here, but the running members have `my_wsrep" in refused.reason
    must(nodes[1], "promote")


def test_new_copy_may_replace_an_interrupted_one_but_no_backup(nodes):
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

        must(second, "demote", "stop", "start")
        assert monitor(second)[0] == 0

        backup = shutil.copytree(f"{data}.old/shop", data / "shop")
        must(second, "stop", "start")
        for reason in (monitor(second)[1], second.run("promote").reason):
            assert "the next one would overwrite them" in reason
        assert (backup / "t.ibd").exists()
        shutil.rmtree(data)
        must(second, "stop", "start", "promote")

    assert rows(second) == rows(first)
    shutil.rmtree(f"{data}.old")


@pytest.mark.variation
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
        await_monitor(nodes[0], 191, "but MariaDB's data directory is /srv/new")
        assert "cannot log in with `wsrep_sst_auth`" in monitor(nodes[0])[1]

        sql(nodes[0], "CREATE USER backup@localhost IDENTIFIED BY 'a b'")
        assert "cannot log in" not in monitor(nodes[0])[1]

        sql(nodes[0], "INSTALL SONAME 'auth_ed25519'")
        plugin = "ed25519 USING PASSWORD('a b')"
        sql(nodes[0], f"ALTER USER backup@localhost IDENTIFIED VIA {plugin}")
        assert not any("cannot log in" in monitor(nodes[0])[1] for _ in range(2))
        account = {"check_user": "backup", "check_password": "a b"}
        assert "plugin `client_ed25519`" in monitor(nodes[0].having(**account))[1]


@pytest.mark.variation
def test_monitor_reports_the_blocked_ports_of_a_transfer(nodes):
    with firewall(nodes[1], "4444 drop", "5568 reject"):
        rehearse_soon(nodes[0])
        await_monitor(nodes[0], 191, "n2 could not rejoin")
        assert monitor(nodes[0])[1].endswith("blocks its port 5568, 4444")


@pytest.mark.variation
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


@pytest.mark.variation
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
    code, reason = monitor(first)
    assert (code, reason.startswith("not serving: `read_only` is ON")) == (191, True)

    sql(second, "SET GLOBAL read_only=OFF")
    assert [monitor(second)[0], monitor(first)[0]] == [8, 9]
    sql(first, "SET GLOBAL read_only=OFF")


@pytest.mark.variation
def test_member_stays_with_its_data_if_the_option_file_names_another_directory(nodes):
    second, other = nodes[1], home(nodes[1]) / "other"
    with options(second, f"datadir={other}"), monitored(nodes[0]):
        must(second, "stop", "start", "promote")

    assert sql(second, "SELECT @@datadir, 0") == {f"{home(second)}/data/"}
    assert not other.exists()


def test_no_empty_database_replaces_missing_data(site, nodes):
    board, (first, second) = site
    for each in nodes:
        must(each, "stop")
        (home(each) / "data").rename(home(each) / "away")
    for each in nodes:
        must(each, "start")

    assert board.to_promote() == set()
    for reason in (monitor(second)[1], first.run("promote").reason):
        assert f"there was some in n1:{home(first)}/data, n2:" in reason
    board.forget("memory-db-data")
    assert (monitor(first)[0], board.to_promote()) == (0, {"n1"})

    for each in nodes:
        (home(each) / "away").rename(home(each) / "data")
    assert "has data now; restart the instance" in monitor(second)[1]
    for action in ("stop", "start", "promote"):
        for each in (second, first):
            must(each, action)


@pytest.mark.variation
def test_no_member_bootstraps_without_the_data_of_the_last_one(site, nodes):
    board, (first, second) = site
    for each in (second, first):
        must(each, "stop")
    (home(first) / "data").rename(home(first) / "away")
    for each in nodes:
        must(each, "start")

    assert board.to_promote() == set()
    assert "may have had the last commits" in monitor(second)[1]

    (home(first) / "away").rename(home(first) / "data")
    for action in ("stop", "start", "promote"):
        for each in nodes:
            must(each, action)


@pytest.mark.variation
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
