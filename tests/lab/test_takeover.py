"""Under freezes, kills and network faults, nothing runs twice and no write is lost."""

import time
from collections.abc import Iterator

import pytest

from scripts.lab.faults import BY_NAME, Fault
from tests.lab.observed_cluster import (
    TIMEOUT,
    ObservedCluster,
    configure,
    observed_cluster,
)

pytestmark = pytest.mark.lab

FAULT_DURATION = 2.5
"""Seconds for which a tolerable fault lasts: several `fast` leases."""


@pytest.fixture(scope="module")
def observed() -> Iterator[ObservedCluster]:
    """Yield the cluster that all tests of this module share."""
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
    """Inject faults on the address's node and heal them; return the start time."""
    node, began = observed.holder(), time.monotonic()
    observed.cluster.wait(
        "an ARP reply", lambda: bool(observed.arp.sightings.since(began)), TIMEOUT
    )
    for fault in faults:
        fault.inject(observed, node)

    def has_moved() -> bool:
        if len(observed.arp.sightings.since(began)) > 1:
            return True
        # A frozen guard is replaced, and its node may be back in time to start the
        # address itself. So freeze its successors too.
        for fault in faults:
            if fault.name == "guard-stopped":
                fault.inject(observed, node)
        return False

    if moves:
        observed.cluster.wait("moved", has_moved, TIMEOUT)
    else:
        time.sleep(FAULT_DURATION)  # The cluster may not react at all.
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
def test_faulty_node_is_silenced_before_another_takes_over(
    observed: ObservedCluster, name: str
) -> None:
    began = _inject_and_heal(observed, [BY_NAME[name]], moves=True)

    assert not observed.arp.sightings.has_overlap(began), "two nodes answered ARP"
    # A frozen guard cannot kill processes; see docs/explanation/leases.md.
    if name != "guard-stopped":
        assert not observed.beacon.sightings.has_overlap(began), "a service ran twice"
    assert observed.writes.audit() == []


@pytest.mark.variation
@pytest.mark.parametrize(
    "names",
    [
        ["runner-stopped", "guard-killed"],
        ["daemon-killed", "runner-killed"],
        ["packets-lost", "cpu-starved"],
    ],
    ids=" ".join,
)
def test_tolerable_faults_cause_no_overlap(
    observed: ObservedCluster, names: list[str]
) -> None:
    began = _inject_and_heal(observed, [BY_NAME[each] for each in names], moves=False)

    assert not observed.arp.sightings.has_overlap(began), "two nodes answered ARP"
    assert not observed.beacon.sightings.has_overlap(began), "a service ran twice"
    assert observed.writes.audit() == []


def test_isolated_node_keeps_its_resources_under_no_quorum_policy_freeze(
    observed: ObservedCluster,
) -> None:
    cluster, client = observed.cluster, observed.cluster.lab.client
    assert client is not None
    configure(cluster, client, policy="freeze")
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)
    node, began = observed.holder(), time.monotonic()

    node.cut_off()
    time.sleep(FAULT_DURATION)  # Long enough for the lease to expire.
    meanwhile = observed.holders.now
    node.reconnect()
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)

    assert meanwhile == observed.holders.now == (node.name,)
    assert len(observed.beacon.sightings.since(began)) == 1, "the service was restarted"
