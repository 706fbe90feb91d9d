"""The differences between two planner inputs."""

from clusterd.model.cluster import ClusterState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from clusterd.views.differences import differences
from tests.fakes.backend import FakeBackend


def _moment(backend: FakeBackend) -> ClusterState:
    return backend.state().view(has_quorum=backend.has_quorum, now_wall=backend.wall)


def test_failover_is_listed_by_node_and_resource() -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    before = _moment(backend)
    backend.lose("n1")
    backend.settle()

    found = differences(before, _moment(backend))

    assert "node n1: online → offline" in found
    assert "vip runs on: n1 → n2" in found
    assert "haproxy runs on: n1 n2 n3 → n2 n3" in found


def test_holds_are_listed_but_time_and_monitors_are_not() -> None:
    backend = FakeBackend.with_nodes("n1", "n2")
    before = _moment(backend)
    backend.wall += 60
    assert differences(before, _moment(backend)) == []

    hold = Hold(kind=HoldKind.STANDBY, node=NodeName("n2"), author="alice")
    backend.commit(SetHold(hold=hold))

    after = _moment(backend)
    assert differences(before, after) == ["+ standby n2 by alice"]
    assert differences(after, before) == ["- standby n2 by alice"]
