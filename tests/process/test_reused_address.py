"""A rebuilt host joins under a new name before its old name is removed."""

import pytest

from tests.process.local_daemon import machines

pytestmark = [pytest.mark.process, pytest.mark.variation]


def _online(node):
    return {e["name"] for e in node.status()["nodes"] if e["member_state"] == "online"}


def test_join_at_the_address_of_a_dead_member_works_and_warns():
    with machines("n1", "n2", "old", "new") as (first, second, old, new):
        first.bootstrap()
        for each in (second, old):
            joined = each.join(first.token())
            assert (joined.returncode, "warning" in joined.stderr) == (0, False)
        first.wait("three voters", lambda: first.status()["quorum"]["votes"] == 3)
        first.wait("three nodes", lambda: len(_online(first)) == 3)
        old.end()
        first.wait("the loss of old", lambda: "old" not in _online(first))
        new.address = old.address

        joined = new.join(first.token())

        assert joined.returncode == 0, joined
        assert (
            f"warning: member old has the same address, {old.address}" in joined.stderr
        )
        assert "clusterctl node remove old" in joined.stderr
        first.wait("new", lambda: "new" in _online(first))
        assert "new has the same address" in first.ctl("status").stdout
