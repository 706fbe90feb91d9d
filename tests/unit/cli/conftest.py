"""Fixture: a fake cluster behind an API socket."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ApiServerThread]:
    """Serve a settled cluster of three nodes behind a socket."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        yield serving
    assert serving.faults == []
