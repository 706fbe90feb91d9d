"""Fixtures shared by the agent tests."""

import os

import pytest

from tests.loopback import reserve_port


@pytest.fixture
def port() -> int:
    """Reserve a port of 127.0.0.1 for the service under test."""
    return reserve_port()


@pytest.fixture
def bindir(request):
    """Return the directory of PostgreSQL's programs."""
    found = request.config.getoption("--postgresql")
    if found is None or os.geteuid() != 0:
        pytest.skip("needs root and the package postgresql")
    return found
