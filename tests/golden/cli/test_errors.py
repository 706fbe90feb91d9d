"""Golden tests for error messages, produced through the real API server."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console

CASES = Path(__file__).parent / "cases" / "errors"


def _healthy(_: FakeBackend) -> None:
    pass


def _cut_off(backend: FakeBackend) -> None:
    backend.has_quorum, backend.freshness = False, 67.0


def _lost(backend: FakeBackend) -> None:
    backend.lose("n2")


SCENARIOS: dict[str, tuple[Callable[[FakeBackend], None], tuple[str, ...]]] = {
    "no_quorum": (_cut_off, ("standby n1", "property set batch-limit=5")),
    "unknown": (
        _healthy,
        ("move vpi", "move vip n9", "status vpi", "explain vpi", "statsu"),
    ),
    "conflict": (
        _healthy,
        (
            "resource update vip ip=192.0.2.7",
            "resource update vip ip=192.0.2.8 --if-version 1",
            "resource create vip clusterd:Dummy",
        ),
    ),
    "agent": (_healthy, ("resource create x IPaddr ip=192.0.2.7",)),
    "not_safe": (
        _lost,
        ("node confirm-off n1 --yes", "standby n1 n3", "resource debug vip start"),
    ),
    "not_stay": (
        _healthy,
        (
            "constraint location vip prefers n1 score=1000",
            "move vip n2",
            "move haproxy-clone",
            "resource pin vip n1",
            "move vip n2",
        ),
    ),
    "swapped": (
        _healthy,
        ("move n2 vip", "resource ban n3 vip", "resource demote vip"),
    ),
    "usage": (_healthy, ("standby", "wait --for nonsense", "move vip n2 --wait=soon")),
}


@pytest.mark.parametrize("name", SCENARIOS)
def test_error_output_matches_golden(golden, name: str, tmp_path: Path) -> None:
    prepare, lines = SCENARIOS[name]
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    prepare(backend)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        results = console(server.path, tmp_path, *lines)

    shown = "\n".join(
        f"$ clusterctl {line}\n{each.stderr}"
        for line, each in zip(lines, results, strict=True)
    )
    golden(CASES / f"{name}.txt", shown)
