"""The Galera agent uses the right data, and overwrites none that may be unique."""

import shutil
from dataclasses import replace

import pytest

from tests.agents.galera.members import (
    MARKS,
    await_monitor,
    crash,
    form,
    home,
    insert,
    monitor,
    must,
    options,
    rows,
    shell,
    sql,
)
from tests.compat.release import RELEASES, released_tree, require_history

pytestmark = [*MARKS, pytest.mark.long]


def released(node):
    """Return a member with the agent of 0.6.0."""
    (release,) = (each for each in RELEASES if each.version == "0.6.0")
    require_history(release)
    tree = released_tree(release)
    return replace(
        node,
        agent=tree / "resource_agents/Galera",
        extra={**node.extra, "PYTHONPATH": str(tree)},
    )


def snapshot(node):
    shell(node, f"cp -a {home(node)}/data {home(node)}/snapshot")


def restore(node):
    shell(node, f"cd {home(node)}; rm -r data; mv snapshot data")


def assert_refused(node, cause):
    code, reason = monitor(node)
    assert (code, cause in reason) == (190, True), reason
    assert cause in node.run("promote").reason


def test_site_in_the_directory_of_earlier_releases_keeps_its_data(nodes):
    first = nodes[0].having(members="n1=192.0.2.1")
    form([released(first).having(datadir="/var/lib/mysql")])
    insert(first, 1)
    must(released(first), "stop")

    (home(first) / "data/other").mkdir(parents=True)
    assert f"is {home(first)}/data, but /var/lib/mysql" in first.run("start").reason
    (home(first) / "data/other").rmdir()
    must(first, "start", "promote")

    assert rows(first) == {1}
    await_monitor(first, 191, "stays on /var/lib/mysql")


def test_upgraded_member_works_beside_one_with_the_released_agent(board, nodes):
    first, old = nodes[0], released(nodes[1])
    form((released(first), old))
    insert(first, 1)
    for each in (first, old):
        sql(each, "SET GLOBAL read_only=ON")

    assert {monitor(each)[0] for _ in range(3) for each in (first, old)} == {191}

    assert board.remembered("memory-db-data") == f"n1:{home(first)}/data"
    sql(old, "SET GLOBAL read_only=OFF")
    assert [monitor(old)[0], monitor(first)[0]] == [8, 9]
    with options(first, f"datadir={home(first)}/other"):
        must(first, "demote", "stop", "start", "promote")
    assert (rows(first), (home(first) / "other").exists()) == ({1}, False)


def test_standalone_database_in_the_configured_directory_is_served(nodes):
    first, second = nodes
    alone = second.having(members="n2=192.0.2.2")
    must(alone, "start")
    install = f"mariadb-install-db --defaults-file={home(second)}/my.cnf --user=mysql"
    shell(second, f"{install} >/dev/null 2>&1")
    shell(second, f"install -d -o mysql {home(second)}/data/shop")
    assert "has changed since the start" in alone.run("promote").reason

    must(first, "start")
    must(second, "promote")
    must(first, "promote")

    assert sql(first, "SELECT schema_name, 0 FROM information_schema.schemata") > {
        "shop"
    }


@pytest.mark.parametrize("lost", [(), ("grastate.dat", "clusterd-history")])
def test_member_that_is_restored_from_a_backup_catches_up(nodes, lost):
    """`mariadb-backup` copies neither of the two files."""
    first, second = nodes
    form(nodes)
    must(second, "demote")
    must(first, "demote", "promote")
    must(second, "promote", "stop")
    snapshot(second)
    must(second, "start", "promote")
    insert(second, 1)
    must(second, "stop")
    restore(second)
    for name in lost:
        (home(second) / "data" / name).unlink()

    must(second, "start", "promote")

    assert rows(second) == {1}


def test_original_data_is_kept_after_the_cluster_was_restored(board, nodes):
    first, second = nodes
    form(nodes)
    must(first, "stop")
    snapshot(first)
    insert(second, 1)
    must(second, "stop")
    restore(first)
    data, original = home(second) / "data", home(second) / "original"
    data.rename(original)
    board.forget("memory-db-data")
    for action in ("start", "promote"):
        for each in nodes:
            must(each, action)
    insert(first, *range(10, 20))
    must(second, "stop")
    shutil.rmtree(data)
    original.rename(data)

    must(second, "start")

    assert_refused(second, "only up to a bootstrap")


def test_data_of_another_cluster_is_kept_until_the_operator_moves_it(board, nodes):
    first, second = nodes
    form([second.having(members="n2=192.0.2.2")])
    insert(second, 1)
    must(second, "stop")
    board.forget("memory-db-data")
    form([first.having(members="n1=192.0.2.1")])

    must(second, "start")
    assert_refused(second, "from another Galera cluster")

    must(second, "stop")
    (home(second) / "data").rename(home(second) / "kept")
    must(second, "start", "promote")
    assert rows(second) == set()


def test_members_rejoin_if_the_bootstrap_has_changed_the_uuid(nodes):
    first, second = nodes
    form(nodes)
    must(second, "demote")
    insert(first, 1)
    crash(first)
    for name in ("grastate.dat", "clusterd-history"):
        (home(first) / "data" / name).unlink()

    must(first, "start", "promote")
    must(second, "promote")

    assert rows(second) == {1}


def test_failed_start_names_the_cause_from_the_configured_log(nodes):
    alone = nodes[0].having(members="n1=192.0.2.1", extra_args="--init-file=/nosuch")
    with options(alone, "log_error=error.log"):
        must(alone, "start")

        assert "file '/nosuch'" in alone.run("promote", timeout=120).reason
