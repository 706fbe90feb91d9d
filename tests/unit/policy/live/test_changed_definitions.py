"""Detecting changed parameters and timeouts by their digests."""

from dataclasses import replace

import pytest

from clusterd.model.resource import OperationSpec, Primitive
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    cluster,
    monitor,
    primitive,
    starts_and_stops,
)

ODD = 'a "quoted" & <tagged>\ttext'


def running(made: Primitive) -> Cluster:
    """Return a converged cluster that runs the resource."""
    return cluster(["n1"], [made]).settle()


def changed(live: Cluster, made: Primitive) -> list[str]:
    """Return the plan after this configuration change."""
    live.configuration = replace(live.configuration, resources=(made,))
    transition = plan(live.state())
    monitors = [
        "monitor" for each in transition.actions if each.kind.value == "monitor"
    ]
    return [*starts_and_stops(transition), *monitors]


@pytest.mark.parametrize(
    "made",
    [
        pytest.param(primitive("vip"), id="no parameters"),
        pytest.param(primitive("vip", text=ODD, b="ä"), id="odd values"),
        pytest.param(
            primitive("vip", id="7", crm_feature_set="3", CRM_meta_x="y"),
            id="names that are never counted",
        ),
        pytest.param(
            primitive("vip", monitor(timeout=2.5), monitor(interval=0.5)), id="monitors"
        ),
        pytest.param(
            primitive(
                "vip",
                OperationSpec(name="start", params={"how": "slowly"}),
                OperationSpec(name="monitor", interval=10.0, params={"LEVEL": "10"}),
                how="fast",
            ),
            id="parameters of operations",
        ),
        pytest.param(
            primitive("vip", OperationSpec(name="status", interval=10.0)),
            id="a recurring operation of another name",
        ),
        pytest.param(
            primitive("vip", OperationSpec(name="monitor", interval=10.0, timeout=0.0)),
            id="no timeout",
        ),
    ],
)
def test_unchanged_definition_causes_no_action(made: Primitive) -> None:
    """Rule HIS-104."""
    assert changed(running(made), made) == []


@pytest.mark.parametrize(
    ("before", "after", "planned"),
    [
        pytest.param(
            primitive("vip", ip="1"),
            primitive("vip", ip="2"),
            ["stop vip n1", "start vip n1"],
            id="parameters restart it",
        ),
        pytest.param(
            primitive("vip", id="1"),
            primitive("vip", id="2"),
            ["stop vip n1", "start vip n1"],
            id="also those the scheduler would not count",
        ),
        pytest.param(
            primitive("vip", monitor(timeout=5.0)),
            primitive("vip", monitor(timeout=6.0)),
            ["monitor"],
            id="a time limit begins the monitor anew",
        ),
    ],
)
def test_changed_definition_is_rescheduled(
    before: Primitive, after: Primitive, planned: list[str]
) -> None:
    """Rule HIS-103."""
    assert changed(running(before), after) == planned
