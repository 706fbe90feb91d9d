"""A node comes back to a coordinator that it has never heard of."""

import signal

import pytest

from tests.process.local_daemon import machines

pytestmark = pytest.mark.process


def test_who_was_away_follows_a_node_that_joined_meanwhile() -> None:
    """It cannot dial it: where that is only the log tells, which it has to get."""
    with machines("n1", "n2", "n3", "n4") as (first, second, away, newcomer):
        first.found()
        for each in (second, away):
            each.join(first.token())
        first.wait("three votes", lambda: first.status()["quorum"]["votes"] == 3)
        away.stop(signal.SIGKILL)
        newcomer.join(first.token())
        first.must("wait", "n4", "--for", "online")
        first.must("cluster", "hand-over", "n4")

        away.start()

        first.must("wait", "n3", "--for", "online", "--wait", "30s")
        assert first.status()["coordinator"] == "n4"
