"""Failed joins, with three daemons on loopback.

Each failure must be explained and leave the joining node clean, ready to retry.
"""

import signal
import time
from collections.abc import Iterator

import pytest

from clusterd.net.token import parse_token
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

REFUSED, USAGE, CONFLICT = 1, 64, 6


@pytest.fixture(scope="module")
def trio() -> Iterator[list[LocalDaemon]]:
    """Run a cluster on n1, and two more daemons without a cluster."""
    with machines("n1", "n2", "n3") as (first, second, third):
        first.bootstrap()
        yield [first, second, third]


@pytest.fixture(scope="module")
def used(trio: list[LocalDaemon]) -> str:
    """Join n2 and return the token it used."""
    first, second, _ = trio
    token = first.token()
    done = second.join(token)
    assert done.returncode == 0, done
    first.wait("two nodes", lambda: len(_online(first)) == 2)
    return token


@pytest.fixture(autouse=True)
def healthy(trio: list[LocalDaemon], used: str) -> None:
    first, _, third = trio
    first.wait("two nodes before the test", lambda: _online(first) == ["n1", "n2"])
    assert _is_outside(third)


def _online(node: LocalDaemon) -> list[str]:
    """Return the online nodes; none without a coordinator, when the data is stale."""
    status = node.status()
    if status["coordinator"] is None:
        return []
    return [each["name"] for each in status["nodes"] if each["state"] == "online"]


def _members(node: LocalDaemon) -> list[str]:
    """Return the names of all members."""
    return sorted(each["name"] for each in node.status()["nodes"])


def _is_outside(node: LocalDaemon) -> bool:
    """Return whether the node has no cluster and no leftover files."""
    left = [each.name for each in node.data.rglob("*") if each.is_file()]
    return "is not a member of any cluster" in node.ctl("status").stderr and not left


def test_used_token_is_refused_and_names_its_user(
    trio: list[LocalDaemon], used: str
) -> None:
    first, _, third = trio

    done = third.join(used)

    assert done.returncode == REFUSED, done
    assert "this join token was used by n2" in done.stderr
    assert "clusterctl cluster token" in done.stderr
    assert _is_outside(third)
    assert _members(first) == ["n1", "n2"]


def test_duplicate_node_name_is_refused(
    trio: list[LocalDaemon],
) -> None:
    first, _, third = trio
    token = first.token()

    done = third.join(token, name="n2")

    assert done.returncode in (REFUSED, CONFLICT), done
    assert 'a node named "n2"' in done.stderr
    assert "choose another name" in done.stderr
    assert _is_outside(third)
    assert _members(first) == ["n1", "n2"]


def test_expired_token_is_refused(trio: list[LocalDaemon]) -> None:
    first, _, third = trio
    token = first.token("--valid-for", "1s")
    time.sleep(1.1)  # Let the token expire.

    done = third.join(token)

    assert done.returncode == REFUSED, done
    assert "has expired" in done.stderr
    assert "clusterctl cluster token" in done.stderr
    assert _is_outside(third)


def test_truncated_token_is_refused(
    trio: list[LocalDaemon],
) -> None:
    first, _, third = trio
    token = first.token()

    done = third.join(token[:-7])

    assert done.returncode in (REFUSED, USAGE), done
    assert "token" in done.stderr
    assert "Traceback" not in done.stderr
    assert _is_outside(third)


def test_unreachable_cluster_is_reported_per_address(
    trio: list[LocalDaemon],
) -> None:
    first, second, third = trio
    token = first.token()
    assert (first.stop(), second.stop()) == (0, 0)

    try:
        done = third.join(token)
    finally:
        first.start()
        second.start()

    assert done.returncode == REFUSED, done
    for address in parse_token(token).addresses:
        assert f"{address}: connection refused" in done.stderr
    assert _is_outside(third)
    first.wait("two nodes", lambda: len(_online(first)) == 2)


def test_member_cannot_join_or_bootstrap_again(trio: list[LocalDaemon]) -> None:
    first, second, _ = trio
    token = first.token()

    joined = second.join(token)
    founded = second.ctl("cluster", "init", "--cluster", "other")

    for done in (joined, founded):
        assert done.returncode == CONFLICT, done
        assert 'a member of cluster "demo"' in done.stderr
        assert "clusterctl cluster leave" in done.stderr


def test_join_without_quorum_is_refused_and_never_commits(
    trio: list[LocalDaemon],
) -> None:
    first, second, third = trio
    token = first.token()
    first.stop(signal.SIGKILL)  # After a clean stop, its peer would keep quorum.
    second.wait("no quorum", lambda: not second.status()["quorum"]["has"])

    done = third.join(token)
    first.start()
    first.wait("two nodes", lambda: len(_online(first)) == 2)

    assert done.returncode == REFUSED, done
    assert "n2 has no quorum" in done.stderr
    assert "the token remains valid" in done.stderr
    assert _is_outside(third)
    assert _members(first) == ["n1", "n2"]


def test_token_remains_valid_after_a_refused_join(trio: list[LocalDaemon]) -> None:
    first, _, third = trio
    token = first.token()
    assert third.join(token, name="n1").returncode != 0

    done = third.join(token)

    assert done.returncode == 0, done
    first.wait("three nodes", lambda: len(_online(first)) == 3)
