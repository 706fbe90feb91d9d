"""Prometheus metrics and the shipped alert rules."""

import re
from pathlib import Path

import yaml

from clusterd.daemon.metrics import Metrics
from clusterd.state.views.status import status_document
from tests.fakes.backend import FakeBackend

RULES = Path(__file__).parents[3] / "packaging/prometheus/clusterd.rules.yaml"
ENGINE_METRICS = {"clusterd_peer_connected", "clusterd_raft_term"}


def _text(backend: FakeBackend) -> str:
    status = status_document(backend.state(), backend.live(), backend.now_wall())
    return Metrics(lambda: status, lambda: None).text().decode()


def test_every_state_has_a_series_before_and_after_a_failure() -> None:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    before = _text(backend)
    backend.lose("n2")
    after = _text(backend)

    assert 'clusterd_node_state{node="n2",state="lost"} 0.0' in before
    assert 'clusterd_node_state{node="n2",state="lost"} 1.0' in after
    assert 'clusterd_node_state{node="n2",state="online"} 0.0' in after
    assert 'clusterd_health{state="OK"} 0.0' in after
    assert 'clusterd_resource_running{resource="haproxy-clone"} 2.0' in after


def test_alert_rules_use_only_exported_metrics() -> None:
    rules = yaml.safe_load(RULES.read_text())["groups"][0]["rules"]
    recorded = set(
        re.findall(r"^# TYPE (\w+)", _text(FakeBackend.with_nodes("n1")), re.M)
    )

    read = {
        name for each in rules for name in re.findall(r"clusterd_\w+", each["expr"])
    }

    assert len(rules) == len({each["alert"] for each in rules})
    assert read <= recorded | ENGINE_METRICS
