"""Dry runs against real daemons: the current one and that of the latest release."""

import pytest

from tests.compat.release import LATEST, released_tree
from tests.fakes.console import console
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

CONFIGURATION = (
    "resources:\n  one: {agent: clusterd:Dummy, meta: {target-role: stopped}}\n"
)
LEAVE = "cluster leave --override quorum --override last-home"
CHANGES = f"""
cluster destroy; cluster key rotate
{LEAVE}
cluster token; node address n1=ADDRESS; node reload; secret delete db; user create eve
ui; cluster rename spare; cluster stop; cluster timing slow; maintenance on; standby n1
cleanup; node attr set n1 rack a4; node link add n1 192.0.2.77; resource ban one n1
resource pin one n1; resource start one; file install FILE /etc/dry-run.ini
"""


def run(node, line):
    socket = str(node.directory / "run/api.sock")
    return console(socket, node.directory, line)[0]


def dry_run_changes(node):
    """Return the result of each dry run, having checked that none changed anything."""
    node.bootstrap()
    assert run(node, "wait").code == node.apply(CONFIGURATION).returncode == 0
    assert run(node, "wait").code == 0
    text = CHANGES.replace("ADDRESS", node.address.replace(":176", ":177"))
    text = text.replace("FILE", str(node.directory / "cluster.yaml"))
    before = snapshot(node)

    lines = text.strip().replace("\n", "; ").split("; ")
    results = {each: run(node, f"{each} --dry-run") for each in lines}

    assert snapshot(node) == before
    return results


def snapshot(node):
    return node.status()["index"], stored_files(node), node.processes("--data")


def stored_files(node):
    paths = (e for e in node.data.rglob("*") if e.is_file() and ".db" not in e.name)
    return {each: each.stat().st_mtime_ns for each in paths}


def test_dry_runs_are_checked_by_the_daemon_and_change_nothing():
    with machines("n1", "n2") as (first, second):
        results = dry_run_changes(first)
        token, before = first.token(), stored_files(second)
        own = f"--name n2 --address {second.address} --dry-run"
        codes = [
            run(second, f"cluster {each} {own}").code
            for each in ("init", "init --timing odd", f"join {token}", "join garbage")
        ]

        assert "no voter would remain" in results.pop(LEAVE).stderr
        assert {k: v for k, v in results.items() if v.code != 10} == {}
        assert (codes, stored_files(second)) == ([10, 1, 10, 1], before)
        assert run(first, "node address n9=192.0.2.9 --dry-run").code == 5
        assert second.join(token).returncode == 0
        first.must("wait", "n2", "--for", "online")
        assert run(second, f"{LEAVE} --dry-run").code == 10
        assert len(second.status()["nodes"]) == 2


@pytest.mark.variation
def test_dry_runs_change_nothing_on_a_released_daemon():
    tree = released_tree(LATEST)

    class ReleasedDaemon(LocalDaemon):
        def __init__(self, directory, name):
            super().__init__(directory, name)
            self.wrapper = ("env", "-C", str(tree), f"PYTHONPATH={tree}")

    with machines("n1", kind=ReleasedDaemon) as (node,):
        destroy = dry_run_changes(node)["cluster destroy"]

    assert destroy.code == 10
    assert "too old to check" not in destroy.stderr
