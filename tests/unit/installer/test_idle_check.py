"""`clusterd uninstall` refuses while a resource may be running on the node."""

import pytest

from clusterd.daemon.paths import Paths
from clusterd.installer.errors import InstallerError
from clusterd.installer.uninstall import check_idle
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.state.command import Intend, SetHold
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

TEXT = "resources: {vip: {agent: 'clusterd:VIP', params: {ip: 203.0.113.10}}}"
STANDBY = SetHold(hold=Hold(kind=HoldKind.STANDBY, node="n1"))


@pytest.fixture
def backend():
    found = FakeBackend.with_nodes("n1", "n2", text=TEXT)
    assert found.running == {("n1", "vip")}
    return found


def _check(backend, directory):
    paths = Paths(run=directory)
    with ApiServerThread(backend, str(paths.api_socket)).serving():
        check_idle(paths)


def test_drained_node_is_idle(backend, tmp_path):
    backend.commit(STANDBY)
    backend.settle()

    _check(backend, tmp_path)

    assert backend.running == {("n2", "vip")}


def test_node_with_a_failed_stop_is_not_idle(backend, tmp_path):
    backend.failing.add(("n1", "vip", "stop"))
    backend.commit(STANDBY)
    backend.settle()

    with pytest.raises(InstallerError, match="on this node: vip"):
        _check(backend, tmp_path)


def test_node_that_is_still_stopping_a_resource_is_not_idle(backend, tmp_path):
    backend.is_working = False
    state = backend.state()
    stop = Operation(
        operation_id="slow",
        node="n1",
        session=state.member("n1").session,
        instance="vip",
        operation="stop",
    )
    backend.commit(Intend(operations=(stop,), planned_at=state.index))

    with pytest.raises(InstallerError, match="on this node: vip"):
        _check(backend, tmp_path)
