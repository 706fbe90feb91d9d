"""The address of a deleted load balancer follows the rules of its next resource."""

import time

import pytest
import yaml

from scripts.lab.cluster import Cluster
from scripts.lab.topology import VIP, lab
from tests.agents.declared_proxy import needs_haproxy

pytestmark = [pytest.mark.lab, pytest.mark.long, needs_haproxy]

TIMEOUT = 60.0
PAST_THE_LEASE = 8.0
LISTENER = {"port": 80, "members": ["192.0.2.1:8080"], "check": False}
BALANCER = {"web": {"address": f"{VIP}/24", "listeners": {"http": LISTENER}}}
UNLEASED = {
    "cluster": {"properties": {"no-quorum-policy": "ignore"}},
    "resources": {"vip": {"agent": "clusterd:VIP", "params": {"ip": f"{VIP}/24"}}},
}


def test_node_that_missed_the_deletion_keeps_the_address_without_quorum() -> None:
    with lab(3) as built:
        cluster, (first, second, third) = Cluster(built), built.nodes
        cluster.start_all()
        cluster.form(timing="default")

        def apply(document: dict, name: str) -> None:
            location = [{"resource": name, "prefers": third.name}]
            file = built.directory / "site.yaml"
            file.write_text(
                yaml.safe_dump({**document, "constraints": {"location": location}})
            )
            cluster.ctl(first, "config", "apply", str(file), "--yes", "--no-wait")

        def holds(*nodes) -> bool:
            return any(f"{VIP}/" in e.run(["ip", "address"]).stdout for e in nodes)

        apply({"load-balancers": BALANCER}, "web")
        cluster.wait("the address", lambda: holds(third), TIMEOUT)
        third.cut_off()
        cluster.wait("the failover", lambda: holds(first, second), TIMEOUT)
        apply({"resources": {"other": {"agent": "clusterd:Dummy"}}}, "other")
        cluster.wait("the deletion", lambda: not holds(first, second), TIMEOUT)
        third.reconnect()
        cluster.wait(
            "its return", lambda: cluster.is_healthy(cluster.status()), TIMEOUT
        )
        apply(UNLEASED, "vip")
        cluster.wait("the address again", lambda: holds(third), TIMEOUT)
        cluster.wait(
            "its record", lambda: cluster.holder(cluster.status()) is third, TIMEOUT
        )

        third.cut_off()
        time.sleep(PAST_THE_LEASE)

        assert holds(third)
