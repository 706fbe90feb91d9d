"""Moving the promoted role of a clone."""

from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console

DATABASE = """\
resources:
  db: {agent: clusterd:Stateful}
clones:
  db-clone: {resource: db, promotable: true}
"""
BUNDLE = """\
resources:
  db: {agent: clusterd:Stateful}
bundles:
  dbs:
    image: registry.example/db
    resource: db
    promoted-max: 1
    replicas: 3
    storage: [{source-dir-root: /srv/db, target-dir: /data}]
"""


def _backend(text: str = DATABASE, **scores: int) -> FakeBackend:
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
    backend.rate("db", **scores)
    return backend


@pytest.mark.parametrize("words", ["move db-clone n3", "move db n3"])
def test_move_of_a_promotable_clone_demotes_and_promotes(
    words: str, tmp_path: Path
) -> None:
    backend = _backend(n1=5, n2=5, n3=5)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        planned, moved, again = console(
            server.path, tmp_path, f"{words} --dry-run", f"{words} --wait", words
        )

    assert "promoted on n1 -> n3" in planned.stdout
    assert (planned.code, moved.code, again.code) == (10, 0, 0), moved.stderr
    assert "is already promoted on n3" in again.stdout
    kinds = [each.kind for each in backend.replicated.history]
    assert kinds[-2:] == ["demoted", "promoted"]
    assert backend.replicated.status.moves == ()


def test_move_of_a_promotable_bundle_promotes_another_replica(tmp_path: Path) -> None:
    backend = _backend(BUNDLE, n1=9, n2=5, n3=5)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (planned,) = console(server.path, tmp_path, "move dbs n3 --dry-run")

    assert "promoted on n1 -> n3" in planned.stdout
    assert planned.code == 10


def test_switchover_against_a_location_constraint_is_refused(tmp_path: Path) -> None:
    drawn = "{resource: db-clone, role: promoted, node: n1, score: 50}"
    text = f"nodes: {{n1: {{}}}}\n{DATABASE}constraints:\n  location: [{drawn}]\n"
    backend = _backend(text, n1=10, n2=5, n3=5)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (refused,) = console(server.path, tmp_path, "move db-clone n3")

    assert refused.code == 1
    assert "n1 would immediately be promoted again" in refused.stderr
