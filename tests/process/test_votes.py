"""Non-voting members, with real daemons."""

import signal

import pytest

from tests.process.local_daemon import machines

pytestmark = pytest.mark.process


@pytest.mark.long
def test_single_voter_keeps_quorum_when_both_non_voters_die() -> None:
    with machines("n1", "n2", "n3") as nodes:
        first, *others = nodes
        first.bootstrap()
        for each in others:
            each.join(first.token())
        first.wait("three votes", lambda: first.status()["quorum"]["votes"] == 3)
        for each in others:
            done = first.ctl("quorum", "vote", each.name, "off")
            assert done.returncode == 0, done.stderr

        for each in others:
            each.stop(signal.SIGKILL)
        first.wait(
            "the others are offline",
            lambda: (
                {n["member_state"] for n in first.status()["nodes"]}
                == {"online", "offline"}
            ),
        )

        assert first.ctl("quorum").returncode == 0
        assert first.ctl("standby", "n1", "--override", "last-home").returncode == 0
