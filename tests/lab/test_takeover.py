"""Whatever stands still, is lost or killed: one address, one service, no write lost."""

import time
from collections.abc import Iterator

import pytest

from scripts.lab.storm.faults import BY_NAME, Fault
from tests.lab.observed_cluster import (
    TIMEOUT,
    ObservedCluster,
    configure,
    observed_cluster,
)

pytestmark = pytest.mark.lab

FAULT_DURATION = 2.5
"""Seconds of what the cluster may well bear: some leases of the profile `fast`."""


@pytest.fixture(scope="module")
def observed() -> Iterator[ObservedCluster]:
    """Yield the cluster all faults of this module strike, one after the other."""
    with observed_cluster() as started:
        yield started


@pytest.fixture(autouse=True)
def healthy(observed: ObservedCluster) -> None:
    observed.cluster.wait(
        "a healthy cluster before the test", observed.is_converged, TIMEOUT
    )


def _inject_and_heal(
    observed: ObservedCluster, faults: list[Fault], *, moves: bool
) -> float:
    """Strike the address's node, and heal it; return when that began."""
    node, began = observed.holder(), time.monotonic()
    observed.cluster.wait(
        "heard", lambda: bool(observed.arp.sightings.since(began)), TIMEOUT
    )
    for fault in faults:
        fault.inject(observed, node)
    if moves:
        sightings = observed.arp.sightings
        observed.cluster.wait("moved", lambda: len(sightings.since(began)) > 1, TIMEOUT)
    else:
        time.sleep(FAULT_DURATION)  # It may go unnoticed.
    for fault in faults:
        fault.heal(observed, node)
    observed.cluster.wait("everything runs", observed.is_converged, TIMEOUT)
    return began


@pytest.mark.parametrize(
    "name",
    [
        "deaf",
        "mute",
        pytest.param("daemon-stopped", marks=pytest.mark.smoke),
        "guard-stopped",
        "disk-full",
    ],
)
def test_another_node_takes_over(observed: ObservedCluster, name: str) -> None:
    """The one that had it is silenced before, although nobody there can act."""
    began = _inject_and_heal(observed, [BY_NAME[name]], moves=True)

    assert not observed.arp.sightings.has_overlap(began), "two answered for one address"
    if name != "guard-stopped":  # Nobody kills: docs/explanation/leases.md.
        assert not observed.beacon.sightings.has_overlap(began), "a service ran twice"
    assert observed.writes.audit() == []


@pytest.mark.parametrize(
    "names",
    [
        ["runner-stopped", "guard-killed"],
        ["daemon-killed", "runner-killed"],
        ["packets-lost", "cpu-starved"],
    ],
    ids=" ".join,
)
def test_what_may_be_borne_is_never_doubled(
    observed: ObservedCluster, names: list[str]
) -> None:
    """Whether it stays or moves."""
    began = _inject_and_heal(observed, [BY_NAME[each] for each in names], moves=False)

    assert not observed.arp.sightings.has_overlap(began), "two answered for one address"
    assert not observed.beacon.sightings.has_overlap(began), "a service ran twice"
    assert observed.writes.audit() == []


def test_frozen_nothing_is_interrupted(observed: ObservedCluster) -> None:
    """`no-quorum-policy: freeze`: a node that is cut off keeps what it has."""
    cluster, client = observed.cluster, observed.cluster.lab.client
    assert client is not None
    configure(cluster, client, policy="freeze")
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)
    node, began = observed.holder(), time.monotonic()

    node.black_hole()
    time.sleep(FAULT_DURATION)  # It would have lost everything by then.
    meanwhile = observed.holders.now
    node.end_black_hole()
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)

    assert meanwhile == observed.holders.now == (node.name,)
    assert len(observed.beacon.sightings.since(began)) == 1, (
        "the same process all the time"
    )
