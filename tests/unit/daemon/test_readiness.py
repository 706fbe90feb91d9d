"""Readiness checks for load balancers."""

import pytest

from clusterd.daemon.monitoring.http_server import agent_check_response, check_readiness
from clusterd.model.names import NodeName
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend

TEXT = """\
resources:
  vip: {agent: clusterd:VIP, params: {ip: 203.0.113.10}}
  db: {agent: clusterd:Stateful}
  web: {agent: clusterd:Dummy}
clones:
  db-clone: {resource: db, promotable: true}
  web-clone: {resource: web}
"""


def _answers(node: str, path: str, *, has_quorum: bool = True) -> bool:
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=TEXT)
    backend.rate("db", n2=10, n1=5, n3=5)
    backend.node, backend.has_quorum = NodeName(node), has_quorum
    status = status_document(backend.state(), backend.live(), backend.now_wall())
    found = check_readiness(path, status)
    assert found is not None
    return found[0]


@pytest.mark.parametrize(
    ("path", "where"),
    [
        ("/ready", "n1 n2 n3"),
        ("/lb/web", "n1 n2 n3"),
        ("/lb/web-clone", "n1 n2 n3"),
        ("/lb/vip", "n1"),
        ("/lb/db", "n2"),
        ("/lb/db-clone", "n2"),
        ("/lb/nobody", ""),
    ],
)
def test_check_passes_only_where_the_resource_is_active_or_promoted(
    path: str, where: str
) -> None:
    nodes = [node for node in ("n1", "n2", "n3") if _answers(node, path)]

    assert " ".join(nodes) == where


def test_checks_fail_without_quorum() -> None:
    assert not _answers("n1", "/lb/vip", has_quorum=False)
    assert not _answers("n1", "/ready", has_quorum=False)


def test_agent_check_reports_lost_nodes_and_ignores_unknown_ones() -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.lose("n2")

    recorded = [
        agent_check_response(f"node {name}\n", backend.state())
        for name in ("n1", "n2", "n9")
    ]

    assert recorded == ["up\n", "down #lost\n", ""]
    assert agent_check_response("GET /ready HTTP/1.0\r\n", backend.state()) is None
