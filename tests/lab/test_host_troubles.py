"""A dead name server, a service that logs much, and /run, on one shared node."""

import sys
from collections.abc import Iterator

import pytest
import yaml

from clusterd.ocf.service import LOG_LIMIT
from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.topology import VIP, lab
from tests.agents.declared_proxy import needs_haproxy

pytestmark = [pytest.mark.lab, pytest.mark.variation]

TIMEOUT = 90.0
SERVICE = f"{sys.executable} -IS {ROOT}/scripts/lab/storm/service.py"
CHATTY = """
import os, time
while True:
    os.write(1, bytes(200_000))
    time.sleep(0.1)
"""
NAME_SERVERS = """
import socket, sys
silent, server = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
silent.bind(("127.0.0.53", 53))
server.bind(("127.0.0.54", 53))
while True:
    query, client = server.recvfrom(512)
    has_answer = query[-4:-2] == bytes([0, 1])
    header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, has_answer, 0, 0, 0, 0])
    record = bytes([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]) + socket.inet_aton(sys.argv[1])
    server.sendto(header + query[12:] + record * has_answer, client)
"""  # noqa: E501


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with lab(1) as built:
        made = Cluster(built)
        made.start_all()
        made.form(timing="default")
        yield made


def apply(cluster: Cluster, document: dict) -> None:
    file = cluster.lab.directory / "site.yaml"
    file.write_text(yaml.safe_dump(document))
    cluster.ctl(cluster.lab.nodes[0], "config", "apply", str(file), "--yes")
    cluster.wait("the start", lambda: cluster.is_converged(cluster.status()), TIMEOUT)


def problems(cluster: Cluster) -> list[str]:
    return [e["text"] for e in cluster.status_of(cluster.lab.nodes[0])["problems"]]


@needs_haproxy
def test_deleted_resources_leave_nothing_in_run(cluster: Cluster) -> None:
    (node,) = cluster.lab.nodes
    kept = {"agent": "clusterd:Process", "params": {"command": "sleep 1000"}}
    listener = {"port": 8080, "protocol": "tcp", "members": ["127.0.0.1:9"]}
    site = {
        "resources": {"gone.not": kept, "gone": kept},
        "load-balancers": {"gone-lb": {"address": VIP, "listeners": {"in": listener}}},
    }

    def files() -> set[str]:
        places = ("/run/resource-agents", "/run/clusterd")
        return set(node.run(["find", *places, "-path", "*gone*"]).stdout.split())

    apply(cluster, site)
    before = files()
    assert "/run/resource-agents/gone-lb-haproxy.versions" in before

    apply(cluster, {"resources": {"gone.not": kept}})

    left = {each for each in before if "not" in each}
    cluster.wait("the removal", lambda: files() == left, TIMEOUT)


def test_full_run_directory_is_named(cluster: Cluster) -> None:
    (node,) = cluster.lab.nodes
    node.run(["mount", "-o", "remount,size=32M", "/run"])

    node.run(["sh", "-c", "cat /dev/zero > /run/filler; true"])
    full = f"/run is full on {node.name}"
    cluster.wait("the problem", lambda: full in problems(cluster), TIMEOUT)

    node.run(["rm", "/run/filler"])
    cluster.wait("its end", lambda: not problems(cluster), TIMEOUT)


@pytest.mark.long
def test_default_log_is_limited_in_maintenance(cluster: Cluster) -> None:
    (node,), script = cluster.lab.nodes, cluster.lab.directory / "chatty.py"
    script.write_text(CHATTY)
    params = {"command": f"{sys.executable} {script}"}
    apply(
        cluster, {"resources": {"app": {"agent": "clusterd:Process", "params": params}}}
    )
    cluster.ctl(node, "maintenance", "on", "--resource", "app", "--wait")
    sizes, truncations = [0], []

    def is_truncated_twice() -> bool:
        stat = node.run(["stat", "-c", "%s", "/run/resource-agents/app.log"])
        sizes.append(int(stat.stdout))
        truncations.append(sizes[-1] < sizes[-2])
        return sum(truncations) >= 2

    cluster.wait("two truncations", is_truncated_twice, TIMEOUT)
    cluster.ctl(node, "maintenance", "off", "--resource", "app", "--wait")

    assert max(sizes) < 3 * LOG_LIMIT
    assert problems(cluster) == []


@pytest.mark.long
@needs_haproxy
def test_members_resolve_while_the_first_name_server_is_down(cluster: Cluster) -> None:
    (node,), directory = cluster.lab.nodes, cluster.lab.directory
    (directory / "resolv.conf").write_text(
        "nameserver 127.0.0.53\nnameserver 127.0.0.54\n"
    )
    node.run(["mount", "--bind", str(directory / "resolv.conf"), "/etc/resolv.conf"])
    node.spawn(
        [sys.executable, "-c", NAME_SERVERS, node.address], directory / "dns.log"
    )
    node.spawn(f"{SERVICE} app - 8080".split(), directory / "app.log")
    listener = {"port": 80, "members": ["app.site.test:8080"]}
    balancer = {"address": f"{VIP}/24", "listeners": {"http": listener}}

    apply(cluster, {"load-balancers": {"web": balancer}})

    def is_served() -> bool:
        request = ["curl", "-sf", "--noproxy", "*", "-m", "2", f"http://{VIP}/"]
        return cluster.lab.client.run(request, check=False).returncode == 0

    cluster.wait("a response", is_served, TIMEOUT)
    cluster.wait("a clean status", lambda: not problems(cluster), TIMEOUT)
