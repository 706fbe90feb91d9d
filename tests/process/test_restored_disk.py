"""A node restored from a backup taken when it was the only member."""

import shutil
import signal

import pytest

from clusterd.daemon.service import CANNOT_RUN
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process


def _are_both_online(machine: LocalDaemon) -> bool:
    states = [each["state"] for each in machine.status()["nodes"]]
    return states == ["online"] * 2


@pytest.mark.long
def test_backup_from_before_other_nodes_joined_is_refused() -> None:
    """It knows no peer to check with, so a message from a later member must suffice."""
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        first.stop()
        alone = shutil.copytree(first.data, first.directory / "alone")
        first.start()
        joined = second.join(first.token())
        assert joined.returncode == 0, joined.stderr
        first.wait("two nodes online", lambda: _are_both_online(first))

        first.stop(signal.SIGKILL)
        shutil.rmtree(first.data)
        alone.rename(first.data)
        status, output = first.refuses_to_start()

        assert "another member of the cluster has contacted it" in output
        assert status == CANNOT_RUN
