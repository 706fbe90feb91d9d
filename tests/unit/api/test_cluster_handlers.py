"""Another coordinator, because somebody wants it; and a cluster of one that is left."""

from pathlib import Path

import pytest

from clusterd.api.protocol import Exit
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.state.command import Intend, SetHold
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.unit.api.test_server import Served


@pytest.fixture
def served(tmp_path: Path) -> Served:
    """Return a settled cluster behind a socket."""
    return Served(FakeBackend.with_nodes("n1", "n2", "n3"), tmp_path)


def test_whoever_shall_coordinate_is_asked_until_it_does(served: Served) -> None:
    """A hand-over may fail in Raft without a word; the log tells whether it did."""
    response = served.run(served.ask("hand-over", 10.0, node="n2"))

    assert isinstance(response, dict)
    assert (response["before"], response["coordinator"]) == ("n1", "n2")
    assert served.backend.candidates == ["n2", "n2"]


def test_without_a_name_a_node_that_is_not_in_standby_coordinates(
    served: Served,
) -> None:
    """One in standby is likely to be switched off next."""
    hold = Hold(kind=HoldKind.STANDBY, node=NodeName("n2"))
    served.backend.commit(SetHold(hold=hold))

    response = served.run(served.ask("hand-over", 10.0))

    assert isinstance(response, dict)
    assert response["coordinator"] == "n3"


def test_a_lost_node_cannot_coordinate(served: Served) -> None:
    """Nobody waits for what cannot be."""
    served.backend.lose("n3")

    assert served.fault("hand-over", node="n3").code == "E-NODE"


def test_a_cluster_with_a_majority_is_not_recovered(served: Served) -> None:
    """Dead members are removed there, one by one."""
    fault = served.fault("cluster-recover")

    assert (fault.code, fault.exit) == ("E-NOT-SAFE", Exit.NOT_SAFE)
    assert "clusterctl node remove" in fault.hint


def test_the_last_node_is_a_cluster_of_its_own(served: Served) -> None:
    """With everything that was configured."""
    served.backend.has_quorum = False

    response = served.run(served.ask("cluster-recover"))

    assert isinstance(response, dict)
    assert response["removed"] == ["n2", "n3"]
    assert served.backend.replicated.configuration.resources


def test_an_agent_that_hangs_can_be_ended(served: Served) -> None:
    """The log has the failure when the answer comes, and nothing is under way."""
    backend = served.backend
    home = next(node for node, name in backend.running if name == "vip")
    member = backend.replicated.member(NodeName(home))
    assert member is not None
    backend.is_working = False
    hanging = Operation(
        operation_id="op", node=member.name, session=member.session,
        instance=InstanceName("vip"), operation="stop",
    )  # fmt: skip
    backend.commit(Intend(operations=(hanging,)))

    response = served.run(served.ask("operation-cancel", resource="vip"))

    assert response == {"cancelled": [f"stop vip on {home}"]}
    assert backend.replicated.history[-1].kind == "failed"
    assert served.fault("operation-cancel", resource="vip").code == "E-NOT-RUNNING"


def test_a_cluster_is_dissolved_only_when_nothing_runs(served: Served) -> None:
    """What would run on would be nobody's."""
    backend = served.backend
    fault = served.fault("cluster-destroy")

    stopped = CONFIGURATION.replace(
        "  name: prod\n", "  name: prod\n  properties: {stop-all: true}\n"
    )
    served.run(served.ask("config-apply", text=stopped, file="f"))
    backend.settle()
    backend.lose("n3")
    response = served.run(served.ask("cluster-destroy"))

    assert "haproxy, vip would be left running" in fault.text
    assert response == {"cluster": "prod", "missed": ["n3"]}
    assert not backend.replicated.cluster
