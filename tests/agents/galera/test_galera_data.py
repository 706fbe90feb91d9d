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
    socket_of,
    sql,
)
from tests.compat.release import RELEASES, released_tree, require_history

pytestmark = [*MARKS, pytest.mark.long]


def released(node):
    """Return a member with the agent of 0.5.0, which needs to be told more."""
    (release,) = (each for each in RELEASES if each.version == "0.5.0")
    require_history(release)
    tree = released_tree(release)
    old = replace(
        node,
        agent=tree / "resource_agents/Galera",
        extra={**node.extra, "PYTHONPATH": str(tree)},
    )
    listed = " ".join(f"{each}:5567" for each in node.parameters["members"].split())
    return old.having(socket=socket_of(node), members=listed)


def snapshot(node):
    shell(node, f"cp -a {home(node)}/data {home(node)}/snapshot")


def restore(node):
    shell(node, f"cd {home(node)}; rm -r data; mv snapshot data")


def assert_refused(node, cause):
    code, reason = monitor(node)
    assert (code, cause in reason) == (190, True), reason
    assert cause in node.run("promote").reason


def test_site_that_ran_on_the_former_default_keeps_its_data(nodes):
    first, second = nodes
    form([released(each) for each in nodes])
    first = first.having(members=released(first).parameters["members"])
    insert(first, 1)
    assert (home(first) / "former/shop").exists()

    await_monitor(first, 191, "runs on /var/lib/mysql, as before clusterd 0.6.0")
    must(first, "demote", "stop", "start", "promote")
    assert rows(first) == {1}
    assert (home(first) / "data").exists() is False
    must(released(second), "stop", "start", "promote")
    assert monitor(released(second))[0] == 8

    (home(first) / "data/other").mkdir(parents=True)
    await_monitor(first, 191, "could not start again")
    must(first, "stop")
    both = f"is {home(first)}/data, but /var/lib/mysql"
    assert both in first.run("start").reason
    must(first.having(datadir="/var/lib/mysql"), "start", "promote")
    assert monitor(first.having(datadir="/var/lib/mysql"))[0] == 8


def test_member_with_an_older_agent_is_not_refused_after_its_upgrade(nodes):
    first, second = nodes
    old = released(second).having(datadir=str(home(second) / "data"))
    form((first, old))
    must(old, "demote")
    must(first, "demote", "promote")
    must(old, "promote")
    insert(first, 1)

    must(second, "stop", "start", "promote")

    assert rows(second) == {1}


def with_older_agent(nodes):
    """Form a cluster; return n1, n2 with the agent of 0.5.0, and the upgraded n2."""
    old = released(nodes[1]).having(datadir=str(home(nodes[1]) / "data"))
    first, second = (each.having(members=old.parameters["members"]) for each in nodes)
    form((first, old))
    return first, old, second


def test_member_that_joined_late_under_an_older_agent_is_not_refused(nodes):
    first, old, second = with_older_agent(nodes)
    must(old, "stop")
    must(first, "stop")
    must(first.having(members="n1=192.0.2.1:5567"), "start", "promote")
    must(old, "start", "promote")
    insert(second, 1)
    monitor(first)
    must(old, "stop")

    must(second, "start", "promote")

    assert rows(second) == {1}


def test_commits_made_under_an_older_agent_that_a_bootstrap_left_out_are_kept(nodes):
    first, old, second = with_older_agent(nodes)
    must(first, "stop")
    insert(second, 1)
    must(old, "stop")
    must(first.having(members="n1=192.0.2.1:5567"), "start", "promote")
    insert(first, *range(10, 20))
    must(old, "start")
    monitor(first)

    must(second, "stop", "start")

    assert_refused(second, "only up to a bootstrap")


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


def test_original_data_is_kept_after_the_cluster_was_restored(nodes):
    first, second = nodes
    form(nodes)
    must(first, "stop")
    snapshot(first)
    insert(second, 1)
    must(second, "stop")
    restore(first)
    data, original = home(second) / "data", home(second) / "original"
    data.rename(original)
    for action in ("start", "promote"):
        for each in nodes:
            must(each, action)
    insert(first, *range(10, 20))
    must(second, "stop")
    shutil.rmtree(data)
    original.rename(data)

    must(second, "start")

    assert_refused(second, "only up to a bootstrap")


def test_data_of_another_cluster_is_kept_until_the_operator_moves_it(nodes):
    first, second = nodes
    form([second.having(members="n2=192.0.2.2")])
    insert(second, 1)
    must(second, "stop")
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
