"""`cluster upgrade apply` with a daemon whose planner already runs the new files."""

import os
import shutil
import signal
from pathlib import Path

import pytest

import clusterd
from clusterd.api.client import ApiError, LocalClient
from tests.compat.release import LATEST, released_tree
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

CURRENT = Path(clusterd.__file__).parent


def released_build(_):
    return released_tree(LATEST) / "clusterd"


def other_current_build(directory):
    package = shutil.copytree(CURRENT, directory / "old")
    (package / "BUILD").write_text(f"{clusterd.__version__}.post1+gaaaa\n")
    return package


def _refuses_workers(node):
    try:
        LocalClient(str(node.directory / "run/api.sock")).request("plan")
    except ApiError as error:
        return "differs from the running daemon" in error.fault.text
    return False


@pytest.mark.variation_except("released_build")
@pytest.mark.parametrize("old_build", [released_build, other_current_build])
def test_upgrade_needs_no_request_worker_of_the_old_daemon(old_build, tmp_path):
    installed = tmp_path / "clusterd"
    installed.symlink_to(old_build(tmp_path))

    class Installed(LocalDaemon):
        def __init__(self, directory, name):
            super().__init__(directory, name)
            self.wrapper = ("env", "--chdir=/", f"PYTHONPATH={tmp_path}")

    with machines("n1", kind=Installed) as (node,):
        words = ("--name=n1", f"--address={node.address}", "--timing=default")
        node.must("cluster", "init", *words)
        node.must("wait")
        installed.unlink()
        installed.symlink_to(CURRENT)
        for planner in node.processes("clusterd.planner"):  # And its idle worker.
            os.kill(planner, signal.SIGKILL)
        node.wait("a new planner", lambda: _refuses_workers(node))

        done = node.must("cluster", "upgrade", "apply", "--pause=0s", "--wait=20s")

        assert "upgraded: n1" in done.stdout
        node.must("wait")
