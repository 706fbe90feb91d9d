"""Opt-in placement on remote members, and the attributes that they may set."""

import pytest

from clusterd.config.loader import load
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.remote_placement import (
    attribute_refusal,
    may_run_on,
    placement_refusal,
    resources_on,
)
from clusterd.model.status import Status

C1, C2 = NodeName("c1"), NodeName("c2")
BASE = """
nodes:
  c1: {kind: remote, attributes: {role: compute, weight: "5"}}
  c2: {kind: remote}
resources:
  vip: {agent: "ocf:test:Dummy"}
  fencer: {agent: "fence:fence_dummy"}
  disk: {agent: "ocf:test:Dummy"}
  app: {agent: "ocf:test:Dummy"}
groups:
  stack: {members: [disk, app]}
tags:
  both: [vip, app]
load-balancers:
  web:
    address: 203.0.113.10
    listeners:
      http: {port: 80, members: [{resource: app, port: 81, node-attribute: ip}]}
"""


def configured(*locations: str) -> Configuration:
    text = BASE + f"constraints:\n  location: [{', '.join(locations)}]\n"
    loaded = load(text, file="test.yaml", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    return loaded.configuration


def with_attribute(name: str, value: str, kind: AttributeKind) -> Status:
    return Status(
        attributes=(NodeAttribute(node=C2, name=name, kind=kind, value=value),)
    )


def when(condition: str, score: str = "score: 0") -> str:
    return f"{{resource: vip, when: {condition}, {score}}}"


COMPUTE = "{attribute: role, value: compute}"
NOT_A4 = "{attribute: rack, test: ne, value: a4}"


@pytest.mark.parametrize(
    ("location", "expected"),
    [
        ("{resource: vip, prefers: c1}", {"vip"}),
        ("{resource: vip, prefers: c2}", set()),
        ("{resource: vip, avoids: c1}", set()),
        ("{resource: app, prefers: c1}", {"stack"}),
        ("{resource: both, prefers: c1}", {"vip", "stack"}),
        ("{pattern: '.*', prefers: c1}", {"vip", "stack"}),
        ("{pattern: '!^v', prefers: c1}", {"stack"}),
        (when(COMPUTE), {"vip"}),
        (when(COMPUTE, "score: -1"), set()),
        (when(COMPUTE, "score-attribute: weight"), {"vip"}),
        (when(COMPUTE, "score-attribute: ping"), set()),
        (when("{attribute: role, value: control}"), set()),
        (when("{attribute: role, test: defined}"), {"vip"}),
        (when("{attribute: weight, test: gt, value: '10'}"), set()),
        (when("{attribute: '#kind', value: remote}"), {"vip"}),
        (when("{attribute: '#uname', value: C1}"), {"vip"}),
        (when("{attribute: '#uname', test: defined}"), set()),
        (when("{attribute: '#uname', test: ne, value: n1}"), set()),
        (when("{attribute: rack, test: not_defined}"), set()),
        (when(NOT_A4), set()),
        (when(f"{{all: [{COMPUTE}, {NOT_A4}]}}"), {"vip"}),
        (when(f"{{all: [{COMPUTE}, {{attribute: zone, value: a}}]}}"), set()),
        (when(f"{{any: [{{attribute: zone, value: a}}, {NOT_A4}]}}"), set()),
        (when("{date: {test: gt, start: '2020-01-01'}}"), set()),
    ],
)
def test_only_name_or_label_with_nonnegative_score_selects(
    location: str, expected: set[str]
) -> None:
    assert resources_on(configured(location), Status(), C1) == expected


@pytest.mark.parametrize(
    ("kind", "selects"),
    [(AttributeKind.PERMANENT, True), (AttributeKind.TRANSIENT, False)],
)
def test_only_permanent_attributes_are_labels(
    kind: AttributeKind, *, selects: bool
) -> None:
    status = with_attribute("role", "compute", kind)
    name = ResourceName("vip")
    assert may_run_on(configured(when(COMPUTE)), status, C2, name) is selects


def test_refusal_gives_the_constraint_to_add() -> None:
    found = placement_refusal(configured(), Status(), C1, ResourceName("app"))
    assert found is not None
    assert found[1] == "clusterctl constraint location stack prefers c1=0"


@pytest.mark.parametrize("name", ["fencer", "web", "web-proxy"])
def test_fence_devices_and_load_balancers_stay_off_remotes(name: str) -> None:
    configuration = configured("{pattern: '.*', prefers: c1}")
    found = placement_refusal(configuration, Status(), C1, ResourceName(name))
    assert found is not None
    assert "run only on full members" in found[0]


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("ping", "1000", None),
        ("master-db", "10", None),
        ("#health-disk", "red", None),
        ("#health-disk", "-50", None),
        ("role", None, None),
        ("#health-disk", "INFINITY", "at most 0"),
        ("role", "control", "a node label"),
        ("rack", "a4", "a node label"),
        ("speed", "9", "to attract a resource"),
        ("ip", "203.0.113.9", "member address"),
        ("standby", "false", "reserved"),
        ("#uname", "n1", "reserved"),
        ("fail-count-vip#all_0", "0", "reserved"),
    ],
)
def test_remote_may_set_only_attributes_that_cannot_attract(
    name: str, value: str | None, reason: str | None
) -> None:
    configuration = configured(
        when("{attribute: ping, test: lt, value: '1'}", "score: -inf, name: a"),
        when("{attribute: speed, test: defined}", "score: 10, name: b"),
    )
    status = with_attribute("rack", "a1", AttributeKind.PERMANENT)
    found = attribute_refusal(configuration, status, name, value)
    assert found is None if reason is None else reason in (found or "")
