"""Fixtures shared by the agent tests."""

import pytest

from tests.loopback import reserve_port


@pytest.fixture
def port() -> int:
    """Reserve a port of 127.0.0.1 for the service under test."""
    return reserve_port()
