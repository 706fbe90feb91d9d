"""The timing profile of a running cluster changes, watched from outside the nodes."""

import json
import time

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.testbed import wall_now
from tests.lab.observed_cluster import TIMEOUT, observed_cluster

pytestmark = pytest.mark.lab


def _timing(cluster: Cluster, node: Host) -> tuple[str, list[str]]:
    found = json.loads(cluster.ctl(node, "cluster", "timing", "-o", "json").stdout)
    return found["profile"], found["previous"]


def _lost_nodes(cluster: Cluster, since: float, avoid: Host | None = None) -> list[str]:
    history = cluster.history(since, avoid=avoid)
    assert history
    return [each["node"] for each in history if each["kind"] == "node-lost"]


def test_change_restarts_nothing_and_waits_for_the_lease_of_an_isolated_node() -> None:
    with observed_cluster() as observed:
        cluster, holder = observed.cluster, observed.holder()
        other = next(each for each in cluster.lab.nodes if each is not holder)
        began, wall = time.monotonic(), wall_now()
        instances = observed.beacon.sightings

        cluster.ctl(other, "cluster", "timing", "default", "--wait=30s")
        time.sleep(1.5)  # Longer than a lease of `fast`.

        assert _timing(cluster, holder) == ("default", [])
        assert _lost_nodes(cluster, wall) == []
        assert len(instances.since(began)) == 1

        # The holder has a lease of 3 s and never learns of the wait of 1.1 s.
        holder.cut_off()
        cluster.ctl(other, "cluster", "timing", "fast", "--wait=30s")
        cluster.wait("a takeover", lambda: len(instances.since(began)) > 1, TIMEOUT)
        holder.reconnect()
        cluster.wait("all nodes online", observed.is_converged, TIMEOUT)

        assert observed.holders.overlap_seconds(0.0) == 0
        assert not instances.has_overlap(began)
        assert _lost_nodes(cluster, wall) == [holder.name]
        assert _timing(cluster, holder) == ("fast", [])
