"""The quorum that `clusterctl simulate` predicts for a live cluster."""

from dataclasses import replace
from pathlib import Path

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console


def test_node_failure_with_a_witness_keeps_quorum(tmp_path: Path) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    n1, n2, n3 = backend.replicated.members
    members = (n1, n2, replace(n3, is_witness=True))
    backend.replicated = replace(backend.replicated, members=members)

    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (result,) = console(server.path, tmp_path, "simulate --node-fail n1")

    assert "WARN   2 of 3 votes" in result.stdout
    assert "NO QUORUM" not in result.stdout


def test_assumed_loss_of_quorum_does_not_count_votes(tmp_path: Path) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")

    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        assumed, counted = console(
            server.path,
            tmp_path,
            "simulate --quorum no",
            "simulate --node-fail n1 --node-fail n2",
        )

    assert "NO QUORUM: assumed" in assumed.stdout
    assert "NO QUORUM: 1 of 3 votes" in counted.stdout
