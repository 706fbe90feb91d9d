"""The standby of a drain lasts until its node is online again."""

from types import SimpleNamespace

from clusterd.daemon.membership.shutdown_standby import _finished_holds
from clusterd.model.drain import SERVICE_STOP
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from tests.fakes.backend import FakeBackend


def test_standby_is_kept_until_the_node_is_admitted(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    engine = SimpleNamespace(identity=SimpleNamespace(name="n3"), state=backend.state)
    hold = Hold(
        kind=HoldKind.STANDBY, node="n3", until_reboot=True, message=SERVICE_STOP
    )
    backend.commit(SetHold(hold=hold))
    assert [*_finished_holds(engine, tmp_path)] == [hold]

    backend.lose("n3")

    assert [*_finished_holds(engine, tmp_path)] == []
