"""The work for the status grows linearly with the number of resources."""

import cProfile

import pytest

from clusterd.state.local.local_view import LocalView
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend


def calls_for_status(nodes, count):
    """Count function calls, which do not depend on the machine's speed."""
    entries = (f"  r{each}: {{agent: clusterd:Dummy}}\n" for each in range(count))
    backend = FakeBackend.with_nodes(*nodes, text=f"resources:\n{''.join(entries)}")
    ages = dict.fromkeys(nodes[1:], 0.0)
    view = LocalView(node=nodes[0], has_quorum=True, freshness=0.0, heartbeat_ages=ages)
    with cProfile.Profile() as profile:
        document = status_document(backend.replicated, view, 0.0)
    assert len(document["protection"]) == count
    return sum(each.callcount for each in profile.getstats())


@pytest.mark.parametrize("nodes", [("n1", "n2"), ("n1", "n2", "n3")], ids=len)
def test_three_times_the_resources_cost_less_than_four_times_the_calls(nodes):
    assert calls_for_status(nodes, 150) < 4 * calls_for_status(nodes, 50)
