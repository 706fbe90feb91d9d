"""A real daemon whose disk was put back to the day when it was the whole cluster."""

import shutil
import signal

import pytest

from clusterd.daemon.main import CANNOT_RUN
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process


def _are_both_online(machine: LocalDaemon) -> bool:
    states = [each["state"] for each in machine.status()["nodes"]]
    return states == ["online"] * 2


def test_a_disk_from_before_the_others_joined_is_refused() -> None:
    """It knows nobody to ask; whoever speaks to it tells it enough."""
    with machines("n1", "n2") as (first, second):
        first.found()
        first.stop()
        alone = shutil.copytree(first.data, first.folder / "alone")
        first.start()
        joined = second.join(first.token())
        assert joined.returncode == 0, joined.stderr
        first.wait("two nodes online", lambda: _are_both_online(first))

        first.stop(signal.SIGKILL)
        shutil.rmtree(first.data)
        alone.rename(first.data)
        status, said = first.refuses_to_start()

        assert "one that joined later is running" in said
        assert status == CANNOT_RUN
