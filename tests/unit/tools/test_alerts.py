"""Alert delivery: event following and the alert agent environment."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusterd.api.client import LocalClient
from clusterd.state.command import Configure
from clusterd.tools.alerts import EventFollower, alert_environment
from scripts.lab.waiting import wait_until
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

KINDS = frozenset({"configured"})
EVENT = {
    "at_wall": 1_700_000_000.0,
    "node": "n1",
    "resource": "db",
    "text": "start of db failed on n1",
    "cause": "no disk",
}


def _configure(server: ApiServerThread) -> None:
    """Commit a new configuration version, which produces an event."""
    backend = server.backend
    change = Configure(text="t", configuration=backend.replicated.configuration)
    server.on_loop(lambda: backend.commit(change))


def test_event_is_not_repeated_when_position_cannot_be_saved(tmp_path: Path) -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    path = str(tmp_path / "api.sock")
    with (
        ApiServerThread(backend, path).serving() as server,
        ThreadPoolExecutor() as pool,
    ):
        events = EventFollower(LocalClient(path, "agent a"), "alerts-a").events(KINDS)
        first = pool.submit(next, events)
        wait_until(
            "the follower's position",
            lambda: server.on_loop(lambda: backend.replicated.status.attributes),
        )
        assert not first.done(), "earlier events must not be delivered"
        _configure(server)
        text = first.result(20)["text"]
        server.on_loop(lambda: setattr(backend, "has_quorum", False))
        second = pool.submit(next, events)
        _configure(server)

        assert (text, second.result(20)["text"]) == (
            "configuration v2",
            "configuration v3",
        )


def test_environment_matches_pacemaker_alert_agents() -> None:
    failed = alert_environment({**EVENT, "kind": "failed"})
    lost = alert_environment({**EVENT, "kind": "node-lost", "resource": ""})
    other = alert_environment({**EVENT, "kind": "configured", "resource": ""})

    assert failed["CRM_alert_kind"] == "resource"
    assert (failed["CRM_alert_task"], failed["CRM_alert_rc"]) == ("start", "1")
    assert failed["CRM_alert_desc"] == "no disk"
    assert (lost["CRM_alert_kind"], lost["CRM_alert_desc"]) == ("node", "lost")
    assert "CRM_alert_kind" not in other
