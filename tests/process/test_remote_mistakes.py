"""Replies to the usual operator mistakes in a cluster with remote members."""

import pytest

from clusterd.api.protocol import Exit
from tests.process.remote_cluster import marker, remote_cluster


@pytest.mark.long
def test_label_from_a_token_is_changed_with_the_suggested_command():
    with remote_cluster("c1") as (voter, remote):
        voter.must("node", "label", "c1", "role=compute", "rack=a4", "--yes")
        changed = voter.ctl("node", "label", "c1", "role=storage", "--yes")
        assert changed.returncode == Exit.USAGE
        assert "clusterctl node attr set c1 role storage" in changed.stderr
        removed = voter.ctl("node", "label", "c1", "role=", "--yes")
        assert "node attr unset c1 role --kind permanent" in removed.stderr

        voter.must("node", "attr", "set", "c1", "role", "storage")

        voter.wait("the stop", lambda: not marker(remote).exists())


@pytest.mark.long
def test_replies_do_not_treat_a_remote_member_as_a_full_member():
    with remote_cluster("c1") as (voter, _):
        why_not = voter.must("explain", "database", "--why-not", "c1").stdout
        assert "prefers c1=0" in why_not
        assert "unban" not in why_not
        assert "on all full members" in voter.must("secret", "delete", "x").stdout
        assert 'no node "c2"' in voter.ctl("wait", "c2", "--for", "online").stderr

        converted = voter.must("node", "convert", "c1", "--yes")

        assert "c1 was already a remote member" in converted.stdout
        assert "c1 held" not in converted.stderr
