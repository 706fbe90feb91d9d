"""`cluster recover` with real daemons, after a permanent loss of quorum."""

import json
import resource
import shutil
import signal

import pytest

from clusterd.daemon.service import CANNOT_RUN
from tests.process.local_daemon import UNREACHABLE, LocalDaemon, machines

pytestmark = pytest.mark.process

CONFIGURATION = """\
resources:
  thing:
    agent: clusterd:Dummy
"""


def _are_all_online(machine: LocalDaemon) -> bool:
    status = machine.status()
    states = [each["state"] for each in status["nodes"]]
    quorum = status["quorum"]
    return states == ["online"] * 3 and quorum["votes"] == 3 and quorum["has"]


def test_last_of_three_nodes_recovers_with_its_configuration() -> None:
    """Also covers `hand-over` and the refusal of a node restored from a backup."""
    with machines("n1", "n2", "n3") as (first, second, third):
        first.bootstrap()
        for each in (second, third):
            joined = each.join(first.token())
            assert joined.returncode == 0, joined.stderr
        first.wait("three nodes online", lambda: _are_all_online(first))
        third.stop(signal.SIGKILL)
        backup = shutil.copytree(third.data, third.directory / "backup")
        third.start()
        first.wait("its return", lambda: _are_all_online(first))
        assert first.apply(CONFIGURATION).returncode == 0
        first.wait("three nodes again", lambda: _are_all_online(first))

        handed = first.must("cluster", "hand-over", "n3", "-o", "json")
        assert json.loads(handed.stdout)["coordinator"] == "n3"

        third.stop(signal.SIGKILL)
        shutil.rmtree(third.data)
        backup.rename(third.data)
        status, output = third.refuses_to_start()
        assert "was the log restored from a backup?" in output
        assert status == CANNOT_RUN

        second.stop(signal.SIGKILL)
        # Refused until the others' last heartbeats have aged.
        recover = ("cluster", "recover", "--yes")
        first.wait("its recovery", lambda: first.ctl(*recover).returncode == 0)
        first.wait(
            "the resource runs here", lambda: first.resource("thing")["nodes"] == ["n1"]
        )
        assert [each["name"] for each in first.status()["nodes"]] == ["n1"]


@pytest.mark.long
def test_recovery_is_not_confirmed_unless_it_is_durable() -> None:
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        first.wait("two votes", lambda: first.status()["quorum"]["votes"] == 2)
        first.must("cluster", "hand-over", "n2")
        second.stop(signal.SIGKILL)
        first.wait("no quorum", lambda: not first.status()["quorum"]["has"])
        assert first._process is not None
        resource.prlimit(first._process.pid, resource.RLIMIT_FSIZE, (0, 0))

        def has_ended() -> bool:
            code = first.ctl("cluster", "recover", "--yes").returncode
            assert code != 0
            return code == UNREACHABLE

        first.wait("the end of the daemon", has_ended)
