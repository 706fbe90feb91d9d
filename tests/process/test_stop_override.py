"""The override that `status` suggests ends the failed stop of a real `Script`."""

import re
import shlex
import zlib
from collections.abc import Iterator

import pytest

from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]


@pytest.fixture(scope="module")
def node() -> Iterator[LocalDaemon]:
    with machines("n1") as (only,):
        only.bootstrap()
        yield only


def _name(node: LocalDaemon, word: str) -> str:
    """Return a name for which no earlier run has left a state file."""
    return f"{word}-{zlib.crc32(bytes(node.directory)):x}"


def _create(node: LocalDaemon, name: str, stop: str, *more: str) -> None:
    start = f"start_command=touch {node.directory}/{name}"
    words = (name, "clusterd:Script", start, f"stop_command={stop}", *more)
    node.must("resource", "create", *words, "--wait")


def _suggested(node: LocalDaemon) -> list[str]:
    """Wait for the hint, and return the arguments of its command."""

    def hints() -> list[str]:
        text = "\n".join(each["next"] for each in node.status()["problems"])
        return re.findall(r"by hand: clusterctl (.*--override.*)", text)

    node.wait("the hint", hints)
    return shlex.split(hints()[0])


def test_suggested_override_ends_the_failed_stop(node: LocalDaemon) -> None:
    name = _name(node, "hook")
    _create(node, name, "false", "monitor_command=true")
    node.ctl("resource", "stop", name)

    node.must(*_suggested(node), "--wait")

    assert node.resource(name)["state"] == "stopped"
    assert node.status()["problems"] == []


def test_override_during_a_repeated_stop_succeeds(node: LocalDaemon) -> None:
    tried, slow, release = (node.directory / e for e in ("tried", "slow", "release"))
    wait = f"touch {slow}; until test -e {release}; do sleep 0.05; done"
    name = _name(node, "late")
    _create(node, name, f"sh -c 'if test -e {tried}; then {wait}; fi; false'")
    node.ctl("resource", "stop", name)
    command = _suggested(node)
    tried.touch()
    node.wait("the repeated stop", slow.exists)

    node.must(*command)
    release.touch()

    node.wait("its end", lambda: node.resource(name)["state"] == "stopped")
    assert node.status()["failures"] == []


def test_deleted_script_is_started_anew_after_an_override(node: LocalDaemon) -> None:
    name = _name(node, "gone")
    _create(node, name, "false")
    node.ctl("resource", "delete", name)
    node.must(*_suggested(node), "--wait")
    (node.directory / name).unlink()

    _create(node, name, "true")

    assert (node.directory / name).exists()
