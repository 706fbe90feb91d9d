"""The promoted role moves; the copies stay."""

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


def _door(text: str = DATABASE, **scores: int) -> FakeBackend:
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
    backend.rate("db", **scores)
    return backend


@pytest.mark.parametrize("words", ["move db-clone n3", "move db n3"])
def test_the_role_goes_to_another_copy(words: str, tmp_path: Path) -> None:
    """Nothing stops but the service of the old primary."""
    backend = _door(n1=5, n2=5, n3=5)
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


def test_the_role_goes_to_a_copy_with_a_name(tmp_path: Path) -> None:
    """Agents rate the copy of a node whatever it is called; a promoted one higher."""
    backend = _door(BUNDLE, n1=9, n2=5, n3=5)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (planned,) = console(server.path, tmp_path, "move dbs n3 --dry-run")

    assert "promoted on n1 -> n3" in planned.stdout
    assert planned.code == 10


def test_a_role_that_would_come_back_is_not_moved(tmp_path: Path) -> None:
    """A constraint draws it to n1: whoever wants it elsewhere must say so there."""
    drawn = "{resource: db-clone, role: promoted, node: n1, score: 50}"
    text = f"nodes: {{n1: {{}}}}\n{DATABASE}constraints:\n  location: [{drawn}]\n"
    backend = _door(text, n1=10, n2=5, n3=5)
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        (refused,) = console(server.path, tmp_path, "move db-clone n3")

    assert refused.code == 1
    assert "n1 would be promoted again at once" in refused.stderr
