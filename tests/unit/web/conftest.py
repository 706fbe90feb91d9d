"""The fixture `site`: the web process over a fake cluster of three nodes."""

import pytest

from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import serve_site


@pytest.fixture
def site(tmp_path):
    with serve_site(FakeBackend.with_nodes("n1", "n2", "n3"), tmp_path) as served:
        yield served
