"""From elsewhere, word for word: a user is made, gets a file, and asks."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from tests.process.local_daemon import CLUSTERCTL, LocalDaemon, machines

pytestmark = pytest.mark.process

FORBIDDEN, USAGE = 4, 64


@pytest.fixture(scope="module")
def shared() -> Iterator[LocalDaemon]:
    """Run a cluster of one."""
    with machines("n1") as (node,):
        node.found()
        yield node


@pytest.fixture
def node(shared: LocalDaemon) -> LocalDaemon:
    """Return the shared node once it has quorum."""
    shared.wait("quorum before the test", lambda: shared.status()["quorum"]["has"])
    return shared


class Desk:
    """Another machine, where somebody works: no daemon, a home folder."""

    def __init__(self, home: Path) -> None:
        self._home = home

    def ctl(self, *words: str, stdin: str = "") -> CompletedProcess[str]:
        """Call `clusterctl` there."""
        return subprocess.run(
            [sys.executable, "-c", CLUSTERCTL, *words],
            env={"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": str(self._home)},
            input=stdin,
            capture_output=True,
            text=True,
            timeout=30.0,
            check=False,
        )


def test_a_user_asks_from_elsewhere_until_removed(
    node: LocalDaemon, tmp_path: Path
) -> None:
    """One command there, one here, and `status` answers."""
    desk = Desk(tmp_path)
    access = node.must("user", "create", "alice", "--role", "operate").stdout

    added = desk.ctl("context", "add", "-", stdin=access)
    status = desk.ctl("status")
    who = desk.ctl("user", "whoami")
    denied = desk.ctl("user", "list")
    node.must("user", "remove", "alice")
    out = desk.ctl("status")

    assert added.stdout == "context demo: demo as alice\n", added
    assert status.stdout.startswith("demo "), status
    assert who.stdout == "alice may operate (127.0.0.1)\n"
    assert denied.returncode == FORBIDDEN
    assert "for those who may admin" in denied.stderr
    assert out.returncode == FORBIDDEN
    assert (tmp_path / "clusterd/demo.access").stat().st_mode & 0o777 == 0o600
    assert "audit: " in node.log
    assert "asked: user-create name=alice" in node.log


def test_a_context_is_chosen_listed_and_forgotten(
    node: LocalDaemon, tmp_path: Path
) -> None:
    """Nothing of it is left behind."""
    desk = Desk(tmp_path)
    access = node.must("user", "create", "bob").stdout

    desk.ctl("context", "add", "-", "--name", "lab", stdin=access)
    listed = desk.ctl("context", "list")
    local = desk.ctl("context", "use", "--none")
    named = desk.ctl("--context", "lab", "status")
    mistyped = desk.ctl("--context", "lob", "status")
    desk.ctl("context", "remove", "lab")

    assert listed.stdout.splitlines()[1].split() == ["*", "lab", "demo", "bob"]
    assert local.stdout == "asking the daemon of this machine\n"
    assert named.stdout.startswith("demo ")
    assert mistyped.returncode == USAGE
    assert 'no context "lob"; there are: lab' in mistyped.stderr
    assert list((tmp_path / "clusterd").iterdir()) == []


def test_what_is_no_access_is_refused_with_the_way_to_one(tmp_path: Path) -> None:
    """Half a paste, or the wrong file."""
    done = Desk(tmp_path).ctl("context", "add", "-", stdin="cluster: demo\n")

    assert done.returncode == USAGE
    assert "does not say `user:`" in done.stderr
    assert "clusterctl user create" in done.stderr
