"""`clusterctl lb`, the check before the commit and the metrics, with real proxies."""

import json
import shutil
import signal
import sys
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from scripts.lab.cluster import BIN, ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.topology import VIP, lab
from tests.agents.certificates import certificate

pytestmark = [pytest.mark.lab, pytest.mark.variation]

TIMEOUT = 60.0
HAPROXY = "^[^ ]*haproxy "
FETCH = """
import ssl, sys, urllib.request
for _ in range(6):
    urllib.request.urlopen(sys.argv[1], timeout=10, context=ssl._create_unverified_context()).read()
"""  # noqa: E501


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """Three nodes with a backend each, behind a load balancer made by `lb create`."""
    with lab() as built:
        cluster = Cluster(built)
        for host in built.nodes:
            shutil.copy(ROOT / "scripts/lab/post_backend.py", host.disk / "srv")
        cluster.start_all()
        cluster.form()
        command = f"{sys.executable} -IS /srv/post_backend.py 8080"
        api = {"agent": "clusterd:Process", "params": {"command": command}}
        api["params"]["check"] = "tcp:8080"
        document = {"resources": {"api": api}, "clones": {"apis": {"resource": "api"}}}
        assert cluster.request("config-apply", {"text": yaml.safe_dump(document)})
        ctl(
            cluster,
            f"lb create web --address {VIP} --port 80 --member apis:8080"
            " --check /health --wait",
        )
        yield cluster


def ctl(cluster: Cluster, command: str, *, check: bool = True) -> Any:
    node = cluster.lab.nodes[0]
    return cluster.ctl(node, *command.split(), check=check, timeout=TIMEOUT)


def show(cluster: Cluster) -> Any:
    return json.loads(ctl(cluster, "lb show web -o json", check=False).stdout)


def fetch(cluster: Cluster, url: str) -> None:
    assert cluster.lab.client is not None
    cluster.lab.client.run([sys.executable, "-c", FETCH, url])


def holder_of(cluster: Cluster, shown: Any) -> Host:
    return next(each for each in cluster.lab.nodes if each.name == shown["holder"])


def holder_metrics(cluster: Cluster, shown: Any) -> dict[str, float]:
    holder = holder_of(cluster, shown)
    lines = cluster.ctl(holder, "metrics", "--timeout=6s").stdout.splitlines()
    pairs = (each.rpartition(" ") for each in lines if each.startswith("clusterd_lb"))
    return {name: float(value) for name, _, value in pairs}


def set_secret(cluster: Cluster, name: str, value: str) -> Any:
    file = cluster.lab.directory / "value"
    file.write_text(value)
    command = ["sh", "-c", '"$0" secret set $1 < "$2"', str(BIN / "clusterctl")]
    return cluster.lab.nodes[0].run([*command, name, str(file)], check=False)


def test_wrong_line_is_refused_and_a_drained_member_gets_no_requests(
    cluster: Cluster,
) -> None:
    refused = ctl(cluster, "lb set web --pool http haproxy/backend=bogus", check=False)
    ctl(cluster, "lb drain web n2 --wait")
    fetch(cluster, f"http://{VIP}/health")
    shown = show(cluster)
    metrics = holder_metrics(cluster, shown)

    assert refused.returncode == 64
    assert "cannot be loaded on n1, n2, n3: unknown keyword 'bogus'" in refused.stderr
    assert "backend: bogus" in refused.stderr
    assert (shown["state"], shown["version"]) == ("serving", 2)
    assert [
        (each["name"], each["mode"], each["health"], each["traffic"]["requests"])
        for each in shown["pools"][0]["members"]
    ] == [
        ("n1:8080", "ready", "up", 3),
        ("n2:8080", "drain", "unchecked", 0),
        ("n3:8080", "ready", "up", 3),
    ]
    assert [each["trouble"] for each in shown["proxies"]] == ["", "", ""]
    listener = '{balancer="web",listener="http"}'
    assert metrics[f"clusterd_lb_listener_requests_total{listener}"] == 6
    assert metrics['clusterd_lb_pool_usable_members{balancer="web",pool="http"}'] == 2


@pytest.mark.long
def test_certificate_is_checked_before_use_and_its_expiry_is_exported(
    cluster: Cluster,
) -> None:
    add = "lb listener add web https --port 443 pool=http tls=secret:pem --wait"
    good = certificate(cluster.lab.directory / "web.pem", days=30).read_text()
    without_key = good.partition("-----BEGIN PRIVATE")[0]

    assert "cannot read secret `pem`" in ctl(cluster, add, check=False).stderr
    assert set_secret(cluster, "pem", without_key).returncode == 0
    assert "tls: secret:pem" in ctl(cluster, add, check=False).stderr
    assert set_secret(cluster, "pem", good).returncode == 0
    ctl(cluster, add)
    assert "no private key" in set_secret(cluster, "pem", without_key).stderr
    assert ctl(cluster, "secret delete pem", check=False).returncode == 7
    fetch(cluster, f"https://{VIP}/health")

    assert "pem expires in 29d" in ctl(cluster, "lb show web").stdout
    assert sum("expiry" in each for each in holder_metrics(cluster, show(cluster))) == 1
    ctl(cluster, "lb listener remove web https --wait")


@pytest.mark.long
def test_drain_survives_a_reload_and_a_move(cluster: Cluster) -> None:
    ctl(cluster, "lb drain web n2 --wait")
    ctl(cluster, "lb set web --pool http algorithm=least-connections --wait")
    ctl(cluster, "move web --wait")
    fetch(cluster, f"http://{VIP}/health")

    members = show(cluster)["pools"][0]["members"]

    first, drained, last = (each["traffic"]["requests"] for each in members)
    assert (first + last, drained) == (6, 0)
    assert min(first, last) > 0  # Least connections does not strictly alternate.


@pytest.mark.long
def test_frozen_proxy_fails_neither_a_scrape_nor_show(cluster: Cluster) -> None:
    holder = holder_of(cluster, show(cluster))
    ctl(cluster, "maintenance on")
    holder.send_signal(signal.SIGSTOP, HAPROXY)
    try:
        shown = show(cluster)
        metrics = holder_metrics(cluster, shown)
    finally:
        holder.send_signal(signal.SIGCONT, HAPROXY)
        ctl(cluster, "maintenance off --wait")

    assert metrics['clusterd_lb_proxy_responding{balancer="web"}'] == 0
    assert shown["state"] == "unknown"
    assert shown["seen_by"] not in (None, holder.name)


@pytest.mark.long
def test_missing_haproxy_is_a_warning_on_one_node_and_an_error_on_all(
    cluster: Cluster,
) -> None:
    program, nodes = str(shutil.which("haproxy")), cluster.lab.nodes
    change = "lb set web move-pause=1s --dry-run"
    outcomes = []
    try:
        for node in nodes:  # Each host has its own mount namespace.
            node.run(["mount", "--bind", "/dev/null", program])
            outcomes.append(ctl(cluster, change, check=False))
    finally:
        for node in nodes:
            node.run(["umount", "--lazy", program], check=False)

    assert [each.returncode for each in outcomes] == [10, 10, 64]
    assert "cannot be loaded on n1: HAProxy is not installed" in outcomes[0].stderr


@pytest.mark.long
def test_a_thousand_members_are_checked_shown_and_exported(cluster: Cluster) -> None:
    document = yaml.safe_load(ctl(cluster, "config show").stdout)
    document["load-balancers"]["web"]["listeners"] = {
        f"l{n}": {
            "port": 1000 + n,
            "members": [f"127.1.{n}.{m}:2000" for m in range(1, 11)],
            "check": {"interval": "1h"},
        }
        for n in range(100)
    }
    file = cluster.lab.directory / "large.yaml"
    file.write_text(yaml.safe_dump(document))

    assert "warning" not in ctl(cluster, f"config apply {file} --wait").stderr
    shown = show(cluster)
    metrics = holder_metrics(cluster, shown)

    assert [each["trouble"] for each in shown["proxies"]] == ["", "", ""]
    assert sum(bool(m["traffic"]) for p in shown["pools"] for m in p["members"]) == 1000
    assert sum("member_requests_total" in each for each in metrics) == 1000
