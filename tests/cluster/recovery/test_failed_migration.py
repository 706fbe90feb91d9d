"""Live migrations that fail, or that a new plan interrupts."""

import pytest

from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from tests.cluster.configured import apply, calls, loaded, running
from tests.cluster.harness import N1, N2, N3

pytestmark = pytest.mark.variation_except_first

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


@pytest.mark.parametrize(("source", "target"), [(N2, N3), (N3, N2)])
@pytest.mark.parametrize("action", ["migrate_to", "migrate_from", "stop"])
def test_new_plan_during_a_migration_causes_no_restart(action, source, target):
    world = running(TEXT.replace("prefers: n2", f"prefers: {source}"))
    for each in world.computers.values():
        each.executed.clear()
        each.hanging.add(action)
    world.configure(N1, loaded(TEXT.replace("prefers: n2", f"prefers: {target}")))
    world.until(lambda: calls(world, action))
    ((node, run),) = calls(world, action)

    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.run(0.5)
    world.feed(node, world.computers[node].results[run.run])
    world.run(1.0)

    assert [node for node, _ in calls(world, "stop")] == [source]
    assert calls(world, "start") == []
    assert [name for name, each in world.computers.items() if each.active] == [target]
