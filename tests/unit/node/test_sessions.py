"""Session numbers of a node whose guard outlived an earlier membership."""

import pytest

from clusterd.model.membership import MemberState
from tests.unit.node.harness import N1, three


def _evictions(world, node):
    events = world.state(N1).history
    return sum(each.kind == "node-lost" and each.node == node for each in events)


@pytest.mark.parametrize("is_remote", [False, True])
def test_joining_node_skips_the_sessions_that_its_guard_refuses(is_remote):
    world = three()

    world.join("n4", through=N1, is_remote=is_remote, forfeited=5)
    world.run(20.0)

    member = world.state(N1).member("n4")
    assert (member.state, member.session) == (MemberState.ONLINE, 6)
    assert not _evictions(world, "n4")
