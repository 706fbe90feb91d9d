"""Recovery from a failed live migration does not depend on the nodes' clocks."""

import pytest

from tests.unit.node.configured import apply, calls, running
from tests.unit.node.harness import N2, N3

TEXT = """
nodes: {n2: {}, n3: {}}
resources: {vm: {agent: test:Echo, meta: {allow-migrate: true}}}
constraints: {location: [{resource: vm, prefers: n2}]}
"""


@pytest.mark.parametrize("skew", [-5.0, 0.0, 5.0])
@pytest.mark.parametrize("action", ["migrate_to", "migrate_from"])
def test_failed_migration_is_followed_by_one_start(action, skew):
    world = running(TEXT)
    world.computers[N2].wall_error = skew
    for each in world.computers.values():
        each.failing.add(action)

    apply(world, TEXT.replace("prefers: n2", "prefers: n3"))

    assert len(calls(world, action)) == 1
    assert [node for node, _ in calls(world, "start")] == [N3]
    assert [name for name, each in world.computers.items() if each.active] == [N3]
