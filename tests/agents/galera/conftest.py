"""Fixtures shared by the tests of the Galera agent."""

import pytest

from tests.agents.galera.members import members


@pytest.fixture
def site(request):
    """Yield the node attributes and two members, or three with `THREE_MEMBERS`."""
    with members(getattr(request, "param", 2)) as made:
        yield made


@pytest.fixture
def board(site):
    return site[0]


@pytest.fixture
def nodes(site):
    return site[1]
