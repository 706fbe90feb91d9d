"""A node returns to a cluster whose leader joined while it was down."""

import signal

import pytest

from tests.process.local_daemon import machines

pytestmark = pytest.mark.process


@pytest.mark.long
def test_returning_node_follows_a_leader_it_does_not_know() -> None:
    """The leader's address is only in log entries that the node has yet to receive."""
    with machines("n1", "n2", "n3", "n4") as (first, second, away, newcomer):
        first.bootstrap()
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
