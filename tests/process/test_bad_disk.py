"""A daemon whose data folder is not what it was: it says so and does not start.

Exit 78 (EX_CONFIG): systemd is told not to try again, since nothing but a person
can mend it. What is on the disk is left as it is.
"""

import shutil
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from clusterd.net import tls
from clusterd.net.certificate_files import save_ca, save_credentials
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

CANNOT_RUN = 78
YEAR = 365.0 * 86_400
NOW = 1_790_000_000.0
"""Wall time in the middle of nowhere: certificates of 20 years before are expired."""


@pytest.fixture(scope="module")
def member() -> Iterator[LocalDaemon]:
    """Make a cluster of one whose daemon has ended; at the end it must be well."""
    with machines("n1") as (lone,):
        lone.found()
        lone.stop()
        yield lone
        lone.start()
        lone.wait("a coordinator", lambda: lone.status()["coordinator"] is not None)
        assert lone.stop() == 0


@pytest.fixture
def node(member: LocalDaemon, tmp_path: Path) -> Iterator[LocalDaemon]:
    """Lend the member; its data folder is put back afterwards."""
    kept = tmp_path / "kept"
    shutil.copytree(member.data, kept)
    yield member
    shutil.rmtree(member.data)
    shutil.copytree(kept, member.data)


def _damage(log: Path) -> None:
    """Change a byte of a committed entry, and of nothing else."""
    with sqlite3.connect(log, isolation_level=None) as database:
        database.execute(
            "UPDATE entries SET data = x'00' WHERE id = (SELECT min(id) FROM entries)"
        )
    database.close()


def _overwrite(log: Path) -> None:
    log.write_bytes(b"this was a database once" * 400)


def _truncate(log: Path) -> None:
    with log.open("r+b") as file:
        file.truncate(log.stat().st_size // 2)


@pytest.mark.parametrize(
    ("harm", "words"),
    [
        pytest.param(_damage, "entry ", id="damaged entry"),
        pytest.param(_truncate, "database", id="half of it"),
        pytest.param(_overwrite, "not a database", id="something else"),
        pytest.param(Path.unlink, "log is missing", id="nothing"),
    ],
)
def test_a_corrupted_log_is_refused_with_place_and_cure(
    node: LocalDaemon, harm: object, words: str
) -> None:
    """A voter that forgot something could undo a commit: it must not vote."""
    assert callable(harm)
    harm(node.data / "log.db")
    damaged = {p: p.read_bytes() for p in node.data.glob("log.db") if p.exists()}

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert "error cannot-run: " in output
    assert f"{node.data / 'log.db'}: " in output
    assert words in output
    assert "Traceback" not in output
    assert {p: p.read_bytes() for p in damaged} == damaged, "it is evidence"


def test_the_cure_of_a_corrupted_log_is_in_the_message(node: LocalDaemon) -> None:
    """Word for word what to type, and it works: afterwards it is a new machine."""
    _damage(node.data / "log.db")

    _, output = node.refuses_to_start()

    assert f"clusterctl node remove {node.name}" in output
    assert f"rm -r {node.data}" in output
    assert "clusterctl cluster join" in output
    shutil.rmtree(node.data)
    node.start()
    assert "belongs to no cluster" in node.ctl("status").stderr
    node.stop()


def test_a_broken_identity_is_refused(node: LocalDaemon) -> None:
    """Better no node than one that takes itself for another."""
    (node.data / "node.json").write_text('{"format": 1, "name":')

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN
    assert f"{node.data / 'node.json'} cannot be read" in output
    assert "join again" in output


def test_the_log_of_another_node_is_refused(node: LocalDaemon) -> None:
    """A restored backup that mixes two nodes would vote in a foreign name."""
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
def test_an_authority_out_of_its_time_is_refused(
    node: LocalDaemon, issued: float, words: str
) -> None:
    """With its dates, and with the clock as the other suspect.

    While it is good, it renews the node's own certificate at the start.
    """
    authority = tls.create_ca("demo", NOW + issued)
    own = tls.issue_node_credentials(authority, node.name, [node.address], NOW + issued)
    save_ca(node.data / "tls", authority)
    save_credentials(node.data / "tls", own)

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert words in output
    assert "hint: " in output
    assert "clock" in output


def test_a_foreign_certificate_is_refused(node: LocalDaemon) -> None:
    """Files of two clusters in one folder, after a careless restore."""
    foreign = tls.create_ca("other", NOW)
    theirs = tls.issue_node_credentials(foreign, node.name, [node.address], NOW)
    (node.data / "tls/node.crt").write_bytes(theirs.certificate)
    (node.data / "tls/node.key").write_bytes(theirs.key)

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN, output
    assert "not issued by this cluster's CA" in output


def test_a_key_that_others_may_read_is_refused(node: LocalDaemon) -> None:
    """With the command that mends it."""
    key = node.data / "tls/node.key"
    key.chmod(0o644)

    status, output = node.refuses_to_start()

    assert status == CANNOT_RUN
    assert f"chmod 600 {key}" in output


def test_two_daemons_on_one_folder_are_refused_and_the_first_goes_on(
    node: LocalDaemon,
) -> None:
    """Started by hand while systemd runs it: the second one gives way."""
    node.start()

    same_door = node.refuses_to_start()
    other_door = node.refuses_to_start(run="other")

    assert same_door[0] == other_door[0] == CANNOT_RUN
    for _, output in (same_door, other_door):
        assert "second clusterd" in output or "another daemon is listening" in output
    node.wait("online", lambda: node.status()["nodes"][0]["state"] == "online")
    assert node.stop() == 0
