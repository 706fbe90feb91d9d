"""The example with a hand-written haproxy.cfg, and its replacement as in the how-to."""

import shutil
from typing import Any

import pytest
import yaml

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.testbed import wall_now
from scripts.lab.topology import VIP, lab

pytestmark = [pytest.mark.lab, pytest.mark.long]

EXAMPLES = ROOT / "examples"
TIMEOUT = 60.0


def _apply(cluster: Cluster, document: dict[str, Any]) -> None:
    file = cluster.lab.directory / "site.yaml"
    file.write_text(yaml.safe_dump(document, sort_keys=False))
    words = ("config", "apply", str(file), "--yes", f"--wait={TIMEOUT:g}s")
    cluster.ctl(cluster.lab.nodes[0], *words, timeout=2 * TIMEOUT)


def _is_served(cluster: Cluster, port: int) -> bool:
    assert cluster.lab.client is not None
    fetch = f"import urllib.request as r; r.urlopen('http://{VIP}:{port}/', timeout=5)"
    return cluster.lab.client.run(["python3", "-c", fetch], check=False).returncode == 0


def test_load_balancer_replaces_the_example_without_stopping_its_address() -> None:
    with lab() as built:
        cluster = Cluster(built)
        cluster.prepare_services()
        for node in built.nodes:
            shutil.copy(EXAMPLES / "haproxy.cfg", node.disk / "etc")
            node.spawn(["python3", "/srv/api/server.py"], cluster.log_of(node))
        cluster.start_all()
        cluster.form()
        document = yaml.safe_load((EXAMPLES / "two-addresses.yaml").read_text())
        _apply(cluster, document)
        cluster.wait("the example", lambda: _is_served(cluster, 80), TIMEOUT)
        since = wall_now()

        members = [f"{node.address}:8080" for node in built.nodes]
        listener = {"port": 8000, "members": members}
        balancer = {"address": ["vip-a", "vip-b"], "listeners": {"http": listener}}
        document["load-balancers"] = {"web": balancer}
        _apply(cluster, document)
        assert _is_served(cluster, 8000)
        assert _is_served(cluster, 80)

        del document["resources"]["haproxy"], document["clones"]
        del document["constraints"]["colocation"][:2]
        _apply(cluster, document)
        listener["port"] = 80
        _apply(cluster, document)

        assert _is_served(cluster, 80)
        changed = {each["resource"] for each in cluster.history(since)}
        assert "web-haproxy:0" in changed
        assert not changed & {"vip-a", "vip-b"}
