"""A daemon with a damaged data directory refuses to start.

It exits with 78 (EX_CONFIG), so that systemd does not restart it, and leaves the files
unchanged.
"""

import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from clusterd.net import tls
from clusterd.net.certificate_files import save_ca, save_credentials
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [
    pytest.mark.process,
    pytest.mark.variation,
    pytest.mark.variation_except_first,
]

CANNOT_RUN = 78
YEAR = 365.0 * 86_400
NOW = 1_790_000_000.0
"""An arbitrary current time, from which certificate dates are offset."""


@pytest.fixture(scope="module")
def member() -> Iterator[LocalDaemon]:
    """Yield a stopped one-node cluster, and check that it still works afterwards."""
    with machines("n1") as (lone,):
        lone.bootstrap()
        lone.stop()
        yield lone
        lone.start()
        lone.wait("a coordinator", lambda: lone.status()["coordinator"] is not None)
        assert lone.stop() == 0


@pytest.fixture
def node(member: LocalDaemon, tmp_path: Path) -> Iterator[LocalDaemon]:
    """Yield the member and restore its data directory afterwards."""
    kept = tmp_path / "kept"
    shutil.copytree(member.data, kept)
    yield member
    shutil.rmtree(member.data)
    shutil.copytree(kept, member.data)


def _damage(log: Path, which: str = "min") -> None:
    """Corrupt the first or the last committed entry."""
    with sqlite3.connect(log, isolation_level=None) as database:
        database.execute(
            "UPDATE entries SET data = x'00'"  # noqa: S608
            f" WHERE id = (SELECT {which}(id) FROM entries)"
        )
    database.close()


def _overwrite(log: Path) -> None:
    log.write_bytes(b"this was a database once" * 400)


def _truncate(log: Path) -> None:
    with log.open("r+b") as file:
        file.truncate(log.stat().st_size // 2)


@pytest.mark.in_gate
@pytest.mark.parametrize(
    ("harm", "words"),
    [
        pytest.param(_damage, "entry ", id="damaged entry"),
        pytest.param(lambda log: _damage(log, "max"), "entries ", id="damaged end"),
        pytest.param(_truncate, "database", id="half of it", marks=pytest.mark.long),
        pytest.param(
            _overwrite, "not a database", id="something else", marks=pytest.mark.long
        ),
        pytest.param(Path.unlink, "log is missing", id="nothing"),
    ],
)
def test_corrupt_log_is_refused_and_left_unchanged(
    node: LocalDaemon, harm: object, words: str
) -> None:
    assert callable(harm)
    harm(node.data / "log.db")
    damaged = {p: p.read_bytes() for p in node.data.glob("log.db") if p.exists()}

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert "error cannot-run: " in output
    assert f"{node.data / 'log.db'}: " in output
    assert words in output
    assert "Traceback" not in output
    assert {p: p.read_bytes() for p in damaged} == damaged, (
        "the files must stay unchanged"
    )


def test_corrupt_log_message_has_working_recovery_steps(node: LocalDaemon) -> None:
    _damage(node.data / "log.db")

    _, output = node.refuses_to_start()

    assert f"clusterctl node remove {node.name}" in output
    assert f"rm -r {node.data}" in output
    assert "clusterctl cluster join" in output
    shutil.rmtree(node.data)
    node.start()
    assert "is not a member of any cluster" in node.ctl("status").stderr
    node.stop()


def test_corrupt_identity_file_is_refused(node: LocalDaemon) -> None:
    (node.data / "node.json").write_text('{"format": 1, "name":')

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN
    assert f"{node.data / 'node.json'} cannot be read" in output
    assert "clusterctl cluster join TOKEN" in output


@pytest.mark.in_gate
def test_identity_of_another_node_is_refused(node: LocalDaemon) -> None:
    identity = node.data / "node.json"
    identity.write_text(identity.read_text().replace('"n1"', '"n7"'))

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert "n7" in output


@pytest.mark.parametrize(
    ("issued", "words"),
    [
        pytest.param(-40 * YEAR, "expired", id="expired"),
        pytest.param(40 * YEAR, "not valid before", id="clock before it"),
    ],
)
def test_ca_outside_its_validity_period_is_waited_for(
    node: LocalDaemon, issued: float, words: str
) -> None:
    """With a valid CA, the daemon would renew its own certificate at startup."""
    authority = tls.create_ca("demo", NOW + issued)
    own = tls.issue_node_credentials(authority, node.name, [node.address], NOW + issued)
    save_ca(node.data / "tls", authority)
    save_credentials(node.data / "tls", own)

    node.start()

    output = node.ctl("status", "--timeout", "30").stderr
    assert node.stop() == 0
    assert "E-WAITING" in output
    assert words in output
    assert "hint: " in output
    assert "clock" in output


def test_certificate_of_another_cluster_is_refused(node: LocalDaemon) -> None:
    foreign = tls.create_ca("other", NOW)
    theirs = tls.issue_node_credentials(foreign, node.name, [node.address], NOW)
    (node.data / "tls/node.crt").write_bytes(theirs.certificate)
    (node.data / "tls/node.key").write_bytes(theirs.key)

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert "not issued by this cluster's CA" in output


def test_world_readable_key_is_refused_with_a_chmod_hint(node: LocalDaemon) -> None:
    key = node.data / "tls/node.key"
    key.chmod(0o644)

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN
    assert f"chmod 600 {key}" in output


def test_second_daemon_on_one_directory_exits_and_the_first_continues(
    node: LocalDaemon,
) -> None:
    node.start()

    same_socket = node.refuses_to_start()
    other_socket = node.refuses_to_start(run="other")

    assert same_socket[0] == other_socket[0] == CANNOT_RUN
    for _, output in (same_socket, other_socket):
        assert "second clusterd" in output or "another daemon is listening" in output
    node.wait("online", lambda: node.status()["nodes"][0]["state"] == "online")
    assert node.stop() == 0
