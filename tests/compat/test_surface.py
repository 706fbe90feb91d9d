"""Released commands, flags, keys, routes, metrics, alerts and Python names remain."""

import pytest

from tests.compat.release import LATEST
from tests.compat.surface import incompatibilities, surface

# The metrics and alerts come from a daemon in its own namespaces.
pytestmark = [pytest.mark.lab, pytest.mark.light]


@pytest.fixture(scope="module")
def offered():
    return surface()


def test_all_that_the_release_offered_remains(offered):
    assert list(incompatibilities(LATEST.fixture("surface"), offered)) == []


def test_removed_and_newly_required_names_are_reported():
    then = {"a": {"has": ["x", "y"], "needs": []}, "b": {"has": [], "needs": []}}
    now = {"a": {"has": ["x", "z"], "needs": ["z"]}, "c": {"has": [], "needs": ["x"]}}

    assert list(incompatibilities(then, now)) == [
        "gone: a: y",
        "now required: a: z",
        "gone: b",
    ]
