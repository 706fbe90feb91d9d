"""A node blocks a unit only while the cluster manages it and runs it elsewhere."""

import pytest

from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import ClearHold, SetHold
from clusterd.state.resource_state import is_standing_by
from tests.cluster.configured import running
from tests.cluster.harness import N1, N2, N3
from tests.cluster.recovery.stops import APP

pytestmark = pytest.mark.variation_except_first


def standing_by(world):
    state = world.state(N1)
    return [each for each in (N1, N2, N3) if is_standing_by(each, "app", state)]


@pytest.mark.parametrize(
    ("hold", "expected"),
    [
        (Hold(kind=HoldKind.MAINTENANCE), []),
        (Hold(kind=HoldKind.MAINTENANCE, resource="app"), []),
        (Hold(kind=HoldKind.MAINTENANCE, node=N2), [N3]),
        (Hold(kind=HoldKind.STANDBY, node=N2), [N2, N3]),
    ],
)
def test_node_in_maintenance_is_left_alone_until_its_end(hold, expected):
    world = running(APP.format(more=""))

    world.request(N1, SetHold(hold=hold))
    during = standing_by(world)
    world.request(N1, ClearHold(kind=hold.kind, node=hold.node, resource=hold.resource))

    assert (during, standing_by(world)) == (expected, [N2, N3])


def test_no_node_stands_by_for_a_resource_that_runs_nowhere():
    world = running(APP.format(more=""))

    for node in (N3, N2, N1):
        world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=node)))
    world.run(5)

    assert standing_by(world) == []
