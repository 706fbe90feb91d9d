"""Daemons on a full file system use their reserve, then wait for space and return."""

import contextlib
import os
import shutil
from collections.abc import Iterator

import pytest

from clusterd.api.client import ApiError
from clusterd.state.documents import StatusDocument
from tests.process.local_daemon import LocalDaemon, machines
from tests.process.remote_cluster import AGENT, SECRETS, configure, marker, request
from tests.process.small_disk import SmallDiskDaemon

pytestmark = [pytest.mark.process, pytest.mark.variation]


@pytest.fixture(scope="module")
def cluster() -> Iterator[list[SmallDiskDaemon]]:
    """Yield a voter and a remote member that run a clone."""
    with machines("n1", "r1", kind=SmallDiskDaemon) as nodes:
        voter, remote = nodes
        for each in nodes:
            each.agent("Worker", AGENT)
        voter.bootstrap()
        for name, value in SECRETS.items():
            request(voter, "secret-set", {"name": name, "value": value})
        joined = remote.join(voter.token("--remote", "--label", "role=compute"))
        assert joined.returncode == 0, joined.stderr
        configure(voter)
        yield nodes


@pytest.fixture
def nodes(cluster: list[SmallDiskDaemon]) -> list[SmallDiskDaemon]:
    for each in cluster:
        each.free()
    _wait_until_healthy(cluster)
    return cluster


def _wait_until_healthy(nodes: list[SmallDiskDaemon]) -> None:
    voter = nodes[0]
    voter.wait("both daemons", lambda: not any(e.refusal() for e in nodes))
    voter.wait("the reserves", lambda: all(len(e.reserve()) == 64 for e in nodes))
    voter.wait("the resources", lambda: all(marker(each).exists() for each in nodes))
    voter.wait("a clean status", lambda: _is_healthy(request(voter, "status")))


def _is_healthy(status: StatusDocument) -> bool:
    is_online = all(each["state"] == "online" for each in status["nodes"])
    return is_online and status["activity"] == "stable" and not status["problems"]


def _set(voter: LocalDaemon, node: LocalDaemon, name: str, value: str) -> None:
    change = {"node": node.name, "name": name, "value": value}
    request(voter, "attribute-set", change)


def _attributes(voter: LocalDaemon) -> dict[str, str]:
    stored = request(voter, "state")["status"]["attributes"]
    return {each["name"]: each["value"] for each in stored}


def _disk_warnings(voter: LocalDaemon) -> list[str]:
    found = request(voter, "status")["problems"]
    return [each["text"] for each in found if each["what"] == "disk"]


def test_disks_that_another_writer_keeps_full_stop_nothing(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter, remote = nodes
    before = [each["session"] for each in request(voter, "state")["members"]]

    for number in range(300):
        for each in nodes:
            each.fill()
        _set(voter, remote if number % 50 == 0 else voter, "count", str(number))
    voter.wait("the warning", lambda: "full on n1, r1" in str(_disk_warnings(voter)))
    voter.wait("its own warning", lambda: "full on r1" in str(_disk_warnings(remote)))
    for each in nodes:
        each.free()
    voter.wait("the end of the warning", lambda: not _disk_warnings(voter))

    assert [each["session"] for each in request(voter, "state")["members"]] == before
    assert "stopping:" not in voter.log + remote.log


def test_nearly_full_disk_is_a_warning_in_status_and_health(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter, remote = nodes

    (remote.disk / "filler").write_bytes(
        bytes(shutil.disk_usage(remote.disk).free - 500_000)
    )

    for each in nodes:
        each.wait("the warning", lambda e=each: bool(_disk_warnings(e)))
        assert _disk_warnings(each) == ["the disk is nearly full on r1"]
    checks = request(voter, "health")["checks"]
    assert [e["verdict"] for e in checks if e["check"] == "disk"] == ["warning"]


@pytest.mark.in_gate
def test_voter_waits_when_its_reserve_is_used_up_and_loses_no_change(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter = nodes[0]
    acknowledged: dict[str, str] = {}

    with contextlib.suppress(ApiError):
        for number in range(200):
            voter.fill()
            _set(voter, voter, f"large-{number}", value := f"{number}" + "x" * 30_000)
            acknowledged[f"large-{number}"] = value
    voter.wait("the wait", lambda: voter.refusal() == "E-WAITING")
    shown = voter.ctl("status").stderr
    voter.free()
    _wait_until_healthy(nodes)

    assert "n1 is waiting for disk space" in shown
    assert "hint: free at least 3 MiB" in shown
    assert len(acknowledged) > 10
    assert acknowledged.items() <= _attributes(voter).items()


def test_remote_member_waits_when_its_reserve_is_used_up_and_returns(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter, remote = nodes

    def is_waiting() -> bool:
        for each in remote.reserve():
            each.unlink(missing_ok=True)
        remote.fill()
        _set(voter, remote, "count", os.urandom(4).hex())
        return remote.refusal() == "E-WAITING"

    voter.wait("the wait", is_waiting)
    shown = remote.ctl("status").stderr
    remote.free()
    _set(voter, remote, "count", "last")

    assert "r1 is waiting for disk space" in shown
    _wait_until_healthy(nodes)
    voter.wait(
        "the view", lambda: b'"last"' in (remote.disk / "view.json").read_bytes()
    )


def test_daemon_starts_on_a_full_disk_with_its_reserve(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter = nodes[0]
    assert voter.stop() == 0
    voter.fill()
    voter.fill_inodes()

    voter.start()

    voter.wait("a leader", lambda: request(voter, "status")["coordinator"] == "n1")
    _set(voter, voter, "count", "after the start")
    voter.wait("the warning", lambda: "full on n1" in str(_disk_warnings(voter)))


def test_daemon_without_reserve_or_inodes_waits_at_its_start(
    nodes: list[SmallDiskDaemon],
) -> None:
    voter = nodes[0]
    assert voter.stop() == 0
    for each in voter.reserve():
        each.unlink()
    voter.fill_inodes()

    voter.start()
    health = voter.ctl("cluster", "health").stdout
    voter.free()

    assert "n1 is waiting for disk space" in health
    _wait_until_healthy(nodes)


def test_bootstrap_on_a_full_disk_is_refused_and_can_be_repeated() -> None:
    with machines("n1", kind=SmallDiskDaemon) as (node,):
        node.fill()

        refused = node.ctl("cluster", "init", "--address", node.address)
        node.free()

        assert "E-DISK-FULL" in refused.stderr
        node.bootstrap()
