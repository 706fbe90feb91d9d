"""The ways out of howto/unblock-a-daemon.md that no other test follows."""

import re
import shlex
import shutil
import signal
import socket
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.client import ApiError
from clusterd.daemon.engine.raft_storage import open_log
from clusterd.daemon.service import CANNOT_RUN
from clusterd.host.clock import wall_time
from clusterd.host.storage.log_store import Record, Save
from clusterd.net import tls
from clusterd.net.addresses import split_address
from clusterd.net.certificate_files import (
    load_ca,
    load_credentials,
    save_credentials,
)
from clusterd.raft.entry import Entry
from clusterd.wire.raft import entry_to_bytes
from tests.process.local_daemon import LocalDaemon, machines, start_all
from tests.process.remote_cluster import request

pytestmark = [pytest.mark.process, pytest.mark.variation]

AHEAD = 30 * 86_400.0


def _is_online(node: LocalDaemon) -> bool:
    try:
        status = request(node, "status")
    except ApiError:
        return False
    states = {each["name"]: each["state"] for each in status["nodes"]}
    return bool(status["quorum"]["has"]) and states.get(node.name) == "online"


def _wait_online(*nodes: LocalDaemon) -> None:
    nodes[0].wait("all nodes online", lambda: all(map(_is_online, nodes)))


def _named(message: str, start: str) -> list[str]:
    """Return the arguments of the `clusterctl` command that a message names."""
    found = re.search(f"`clusterctl ({start}[^`]*)`", message)
    assert found is not None, message
    return shlex.split(found[1])


def _refusal(node: LocalDaemon) -> str:
    status, output = node.refuses_to_start()
    assert status == CANNOT_RUN, output
    assert "systemctl start clusterd" in output
    return output


@pytest.fixture(scope="module")
def trio() -> Iterator[list[LocalDaemon]]:
    with machines("n1", "n2", "n3") as nodes:
        nodes[0].bootstrap()
        for each in nodes[1:]:
            assert each.join(nodes[0].token()).returncode == 0
        yield nodes


@pytest.fixture
def nodes(trio: list[LocalDaemon]) -> list[LocalDaemon]:
    _wait_online(*trio)
    trio[0].wait(
        "three votes", lambda: request(trio[0], "status")["quorum"]["expected"] == 3
    )
    return trio


def _roll_back(node: LocalDaemon) -> None:
    backup = shutil.copytree(node.data, node.directory / "backup")
    node.start()
    _wait_online(node)
    request(node, "attribute-set", {"node": node.name, "name": "a", "value": "b"})
    node.must("cluster", "hand-over", node.name)
    node.stop(signal.SIGKILL)
    shutil.rmtree(node.data)
    backup.rename(node.data)


def _lose_certificate(node: LocalDaemon) -> None:
    (node.data / "tls/node.crt").unlink()


def _damage_identity(node: LocalDaemon) -> None:
    (node.data / "node.json").write_text("{")


def _overwrite_log(node: LocalDaemon) -> None:
    (node.data / "log.db").write_bytes(b"this was a database once" * 400)


@pytest.mark.parametrize(
    "harm",
    [
        _roll_back,
        pytest.param(_lose_certificate, marks=pytest.mark.long),
        pytest.param(_damage_identity, marks=pytest.mark.long),
        pytest.param(_overwrite_log, marks=pytest.mark.long),
    ],
)
def test_member_with_unusable_data_rejoins_by_the_steps_in_the_error(
    nodes: list[LocalDaemon], harm: Callable[[LocalDaemon], None]
) -> None:
    first, _, node = nodes
    node.stop()
    harm(node)

    message = _refusal(node).replace("NAME", node.name)

    removal = (*_named(message, "node remove"), "--yes")
    first.wait("the removal", lambda: first.ctl(*removal).returncode == 0)
    token = first.token(*_named(message, "cluster token")[2:])
    shutil.rmtree(node.data)
    node.start()
    joined = node.join(token)
    assert joined.returncode == 0, joined.stderr
    _wait_online(*nodes)


def test_member_starts_once_each_local_fault_is_corrected_as_the_error_says(
    nodes: list[LocalDaemon], tmp_path: Path
) -> None:
    node = nodes[2]
    node.stop()

    overrides = node.data / "addresses.json"
    overrides.write_text("{")
    assert "delete it, start clusterd" in _refusal(node)
    overrides.unlink()

    with socket.create_server(split_address(node.address)):
        assert "check that the port is free" in _refusal(node)

    readable = shutil.copy(node.data / "log.db", tmp_path / "log.db")
    _append_unknown_command(node.data / "log.db")
    assert "a newer version has written it" in _refusal(node)
    shutil.copy(readable, node.data / "log.db")

    node.start()
    _wait_online(*nodes)


def _append_unknown_command(path: Path) -> None:
    log = open_log(path)
    # A membership change is followed by a snapshot, which may cover every entry.
    last = (log.restored.snapshot, *log.restored.entries)[-1]
    data = b'{"request":"","command":{"@":"FromTheFuture"}}'
    entry = Entry(index=last.index + 1, term=last.term, data=data)
    log.store.save(
        Save(entries=(Record(index=entry.index, data=entry_to_bytes(entry)),))
    )
    log.store.close()


def _create_ahead(*nodes: LocalDaemon) -> None:
    """Give stopped full members the certificates of a clock that was ahead."""
    then, authority = wall_time() + AHEAD, load_ca(nodes[0].data / "tls")
    early = replace(authority, certificate=tls.backdate_ca(authority, then))
    for each in nodes:
        old = load_credentials(each.data / "tls")
        new = tls.renew_credentials(old, early, [each.address], then)
        save_credentials(each.data / "tls", replace(new, trusted_cas=early.certificate))


def test_cluster_created_with_a_clock_that_was_ahead_returns_by_the_hint(
    nodes: list[LocalDaemon],
) -> None:
    first, second, third = nodes
    for each in nodes:
        each.stop()
    _create_ahead(*nodes)
    start_all(nodes)
    message = first.ctl("status").stderr
    refused = second.ctl("cluster", "destroy", "--yes").stderr

    third.must("cluster", "leave", "--override", "quorum", "--yes")
    first.must(*_named(message, "cluster key"), "--yes", "--data", str(first.data))

    assert "is not valid before" in message
    assert "run on each node: clusterctl cluster leave --override quorum" in refused
    _wait_online(first, second)
    removal = ("node", "remove", third.name, "--yes")
    first.wait("the removal", lambda: first.ctl(*removal).returncode == 0)
    joined = third.join(first.token())
    assert joined.returncode == 0, joined.stderr
    _wait_online(*nodes)


def test_waiting_only_member_destroys_its_cluster_and_creates_another() -> None:
    with machines("n1") as (node,):
        node.bootstrap()
        node.stop()
        _create_ahead(node)
        node.start()
        refused = node.ctl("cluster", "init").stderr

        destroyed = node.must("cluster", "destroy", "--yes").stdout

        assert "to abandon the cluster: clusterctl cluster leave --override" in refused
        assert "cluster demo destroyed" in destroyed
        node.wait("no guard", lambda: not node.processes("clusterd.guard"))
        node.wait("no runner", lambda: not node.processes("clusterd.runner"))
        node.bootstrap()


def test_full_member_becomes_a_witness_by_the_steps_in_the_error(
    nodes: list[LocalDaemon],
) -> None:
    first, _, node = nodes
    node.stop()

    assert node.launch("witness").wait(60) == CANNOT_RUN

    assert "start clusterd without `witness`" in node.log
    node.start()
    _wait_online(*nodes)
    node.must("cluster", "leave", "--yes")
    node.stop()
    token = first.token("--witness")
    node.start("witness", token, "--name", node.name, "--address", node.address)

    def states() -> dict[str, str]:
        return {e["name"]: e["state"] for e in request(first, "status")["nodes"]}

    first.wait("the witness", lambda: states().get(node.name) == "witness")
