"""Remote access end to end: create a user, add a context, send requests."""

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
        node.bootstrap()
        yield node


@pytest.fixture
def node(shared: LocalDaemon) -> LocalDaemon:
    """Return the shared node once it has quorum."""
    shared.wait("quorum before the test", lambda: shared.status()["quorum"]["has"])
    return shared


class Workstation:
    """A client machine with its own home directory and no daemon."""

    def __init__(self, home: Path) -> None:
        self._home = home

    def ctl(self, *words: str, stdin: str = "") -> CompletedProcess[str]:
        """Run `clusterctl` on this machine."""
        return subprocess.run(
            [sys.executable, "-c", CLUSTERCTL, *words],
            env={"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": str(self._home)},
            input=stdin,
            capture_output=True,
            text=True,
            timeout=30.0,
            check=False,
        )


def test_remote_user_has_access_until_removed(
    node: LocalDaemon, tmp_path: Path
) -> None:
    client = Workstation(tmp_path)
    access = node.must("user", "create", "alice", "--role", "operate").stdout

    added = client.ctl("context", "add", "-", stdin=access)
    status = client.ctl("status")
    who = client.ctl("user", "whoami")
    denied = client.ctl("user", "list")
    node.must("user", "remove", "alice")
    out = client.ctl("status")

    assert added.stdout == "context demo: demo as alice\n", added
    assert status.stdout.startswith("demo "), status
    assert who.stdout == "alice, role operate (127.0.0.1)\n"
    assert denied.returncode == FORBIDDEN
    assert "requires role `admin`" in denied.stderr
    assert out.returncode == FORBIDDEN
    assert (tmp_path / "clusterd/demo.access").stat().st_mode & 0o777 == 0o600
    assert "audit: " in node.log
    assert "requested: user-create name=alice" in node.log


def test_context_add_list_use_and_remove(node: LocalDaemon, tmp_path: Path) -> None:
    client = Workstation(tmp_path)
    access = node.must("user", "create", "bob").stdout

    client.ctl("context", "add", "-", "--name", "lab", stdin=access)
    listed = client.ctl("context", "list")
    local = client.ctl("context", "use", "--none")
    named = client.ctl("--context", "lab", "status")
    mistyped = client.ctl("--context", "lob", "status")
    client.ctl("context", "remove", "lab")

    assert listed.stdout.splitlines()[1].split() == ["*", "lab", "demo", "bob"]
    assert local.stdout == "using the local daemon\n"
    assert named.stdout.startswith("demo ")
    assert mistyped.returncode == USAGE
    assert 'no context "lob"; available: lab' in mistyped.stderr
    assert list((tmp_path / "clusterd").iterdir()) == []


def test_invalid_access_file_is_rejected_with_hint(tmp_path: Path) -> None:
    done = Workstation(tmp_path).ctl("context", "add", "-", stdin="cluster: demo\n")

    assert done.returncode == USAGE
    assert "the `user:` line is missing" in done.stderr
    assert "clusterctl user create" in done.stderr
