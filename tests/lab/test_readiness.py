"""Closed ports, unusable programs and other managers, found before a failover."""

import itertools
import json
import shutil
import sys
import time
from pathlib import Path

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.topology import VIP, lab

pytestmark = [pytest.mark.lab, pytest.mark.variation]

TIMEOUT = 60.0
QUIET = 45.0
"""Longer than it takes to confirm a closed port."""
VIP6 = "2001:db8::10"
SITE = f"""\
resources:
  check: {{agent: "clusterd:Check", params: {{command: /srv/check.sh}}}}
load-balancers:
  web:
    address: {VIP}
    listeners:
      front: {{port: 80, protocol: tcp, members: ["127.0.0.1:9"], check: false}}
constraints:
  location:
    - {{resource: check, node: n1, score: 100}}
    - {{resource: web, node: n1, score: 100}}
"""
CONNECT = "import socket, sys; socket.create_connection((sys.argv[1], 80), 2)"
WATCH = """
import socket, sys, time
from clusterd.host.inspection.syn_probe import SynWatch
ip = sys.argv[1]
probes, clients = SynWatch(ip), SynWatch(ip, [80, 85])
attempts = SynWatch(ip, [80, 82, 85, 87], before_firewall=True)
family = socket.AF_INET6 if ":" in ip else socket.AF_INET
servers = [socket.create_server((ip, port), family=family) for port in (80, 85, 86)]
socket.create_connection((ip, 85))
print("ready", flush=True)
servers[2].accept()
time.sleep(0.5)
servers[0].setblocking(False)
try:
    print(servers[0].accept())
except BlockingIOError:
    print(sorted(probes.ports()), sorted(clients.ports()), sorted(attempts.ports()))
"""
SEND = """
import socket, sys
from clusterd.host.inspection.syn_probe import send_syn
for port in range(80, 85):
    send_syn(sys.argv[1], port)
with socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET) as client:
    assert client.connect_ex((sys.argv[1], 87))
socket.create_connection((sys.argv[1], 86))
"""


def set_rules(node, *rules):
    chain = "chain in { type filter hook input priority 10; %s }"
    body = chain % "".join(f"{each};" for each in rules)
    node.run(
        [
            "nft",
            f"table inet host; delete table inet host; table inet host {{ {body}; }}",
        ]
    )


def closed_ports(cluster, node=None):
    status = cluster.status_of(node or cluster.lab.nodes[0])
    return [e["text"] for e in status["problems"] if e["kind"] == "host-port-closed"]


def await_closed(cluster, *texts, node=None):
    cluster.wait(str(texts), lambda: closed_ports(cluster, node) == [*texts], TIMEOUT)


def assert_quiet(cluster, meanwhile=lambda: None):
    until = time.monotonic() + QUIET
    while time.monotonic() < until:
        meanwhile()
        assert closed_ports(cluster) == []
        time.sleep(1.0)


def health(cluster, name):
    words = ("cluster", "health", "-o", "json")
    done = cluster.ctl(cluster.lab.nodes[0], *words, check=False)
    return [e["text"] for e in json.loads(done.stdout)["checks"] if e["check"] == name]


def write_script(node, content):
    (node.disk / "srv/check.sh").write_bytes(content)
    (node.disk / "srv/check.sh").chmod(0o755)


@pytest.fixture(scope="module")
def cluster():
    """Yield a cluster in which n1 has the address, and its data directory `noexec`."""
    with lab() as built:
        made = Cluster(built)
        first, second, third = built.nodes
        first.run(["mount", "-o", "remount,bind,noexec", "/var/lib/clusterd"])
        made.start_all()
        made.ctl(first, "cluster", "init", "--address", first.address)
        made.ctl(second, "cluster", "join", made.token(), "--address", second.address)
        set_rules(third, "tcp dport 7447 drop", "tcp sport 7447 drop")
        words = ("cluster", "join", made.token(), "--address", third.address)
        joined = made.ctl(third, *words)
        status = made.ctl(third, "status", check=False)
        made.unconnected = [" ".join(e.stderr.split()) for e in (joined, status)]
        set_rules(third)
        made.wait(
            "all nodes online", lambda: made.has_all_nodes(made.status()), TIMEOUT
        )
        for node in built.nodes:
            write_script(node, b"#!/bin/sh\n")
        (built.directory / "site.yaml").write_text(SITE)
        made.apply(built.directory / "site.yaml")
        yield made


@pytest.fixture
def nodes(cluster):
    await_closed(cluster)
    yield cluster.lab.nodes
    for node in cluster.lab.nodes:
        set_rules(node)


def test_joined_node_that_reaches_nobody_names_the_port(cluster):
    for message in cluster.unconnected:
        assert "n3 has joined cluster cluster, but has not received" in message
        assert "open TCP port 7447" in message


def test_agents_run_cluster_commands_with_a_noexec_data_directory(cluster, nodes):
    done = nodes[0].run(["/var/lib/clusterd/tools/crm_node", "-n"])

    assert done.stdout.strip() == "n1"
    assert cluster.status()["problems"] == []


@pytest.mark.parametrize("ip", ["", VIP6])
def test_probe_sees_every_verdict_and_opens_no_connection(cluster, nodes, ip):
    _, target, sender = nodes
    for node, address in ((target, ip), (sender, f"{ip}1")) if ip else ():
        node.run(["ip", "address", "add", f"{address}/64", "dev", "eth0", "nodad"])
    rules = ("82 drop", "83 reject", "84 reject with tcp reset", "87 reject")
    set_rules(target, *(f"tcp dport {each}" for each in rules))
    log, ip = cluster.lab.directory / f"watch{ip}.log", ip or target.address
    watch = target.spawn([sys.executable, "-c", WATCH, ip], log)
    cluster.wait("the watch", lambda: "ready" in log.read_text(), TIMEOUT)

    sender.run([sys.executable, "-c", SEND, ip])

    assert watch.wait(TIMEOUT) == 0
    assert log.read_text().splitlines()[-1] == "[80, 81] [] [87]"


@pytest.mark.in_gate
def test_validate_and_health_name_each_unready_node(cluster, nodes):
    first, second, third = nodes
    write_script(second, b"exit 0\n")
    set_rules(third, "tcp dport 80 reject with tcp reset")
    (third.disk / "srv/k.conf").write_text(f"virtual_ipaddress {{ {VIP}/24 }}\n")
    shutil.copy(Path("/bin/sh").resolve(), third.disk / "srv/keepalived")
    manager = ["/srv/keepalived", "-c", "sleep 600; :", "--use-file", "/srv/k.conf"]
    third.spawn(manager, cluster.lab.directory / "keepalived.log")
    cluster.wait("keepalived", lambda: bool(third.pids("/srv/k.conf")), TIMEOUT)
    expected = {
        "programs": "resource check: the program in command cannot be run on n2:"
        " /srv/check.sh does not begin with a #! line",
        "managers": f"keepalived is running with {VIP} in its configuration on n3",
        "ports": "TCP port 80 of load balancer web is closed on n3",
    }

    file = cluster.lab.directory / "site.yaml"
    done = cluster.ctl(first, "config", "validate", str(file))

    output = " ".join((done.stdout + done.stderr).replace("`", "").split())
    for name, text in expected.items():
        assert text in output
        assert health(cluster, name) == [text]


def test_address_that_only_the_default_route_matches_is_a_warning(cluster, nodes):
    def preview():
        words = [
            "resource",
            "create",
            "ip2",
            "clusterd:VIP",
            "ip=198.51.100.7",
            "--dry-run",
        ]
        done = cluster.ctl(nodes[0], *words, check=False)
        return " ".join((done.stdout + done.stderr).split())

    without_route = preview()
    for node in nodes:
        node.run(["ip", "route", "add", "default", "via", cluster.lab.client.address])
    with_route = preview()
    for node in nodes:
        node.run(["ip", "route", "del", "default"])

    assert "no interface matches 198.51.100.7" in without_route
    assert "subnets" not in without_route
    assert "n1, n2, n3: 198.51.100.7 is in none of the node's subnets" in with_route


def test_status_names_closed_ports_until_they_are_open(cluster, nodes):
    first, second, third = nodes
    set_rules(first, f"ip daddr {VIP} tcp dport 80 drop")
    set_rules(second, "tcp dport 80 reject")
    set_rules(
        third,
        "ct state established accept",
        "tcp dport 7447 ct state new tcp flags syn drop",
    )

    await_closed(
        cluster,
        "TCP port 7447 of the cluster is closed on n3",
        "TCP port 80 of load balancer web is closed on n1, n2",
    )
    assert cluster.status()["health"] == "DEGRADED"  # No client has tried yet.
    for node in nodes:
        set_rules(node)
    await_closed(cluster)


@pytest.mark.long
def test_port_that_only_clients_may_use_is_no_lasting_alarm(cluster, nodes):
    client = cluster.lab.client
    for node in nodes:
        set_rules(node, f"iif != lo ip saddr != {client.address} tcp dport 80 drop")

    def connect(host):
        host.run([sys.executable, "-IS", "-c", CONNECT, VIP])

    def is_reported():
        connect(nodes[0])  # A local client proves nothing.
        return any("n1" in each for each in closed_ports(cluster))

    cluster.wait("the alarm", is_reported, TIMEOUT)
    connect(client)
    await_closed(cluster)
    assert_quiet(cluster)


@pytest.mark.long
def test_rules_by_destination_and_planned_work_are_no_alarm(cluster, nodes):
    for node in nodes:
        set_rules(node, f"ip daddr != {VIP} tcp dport 80 drop")
    time.sleep(QUIET)  # Until the holder has seen the new rules.
    await_closed(cluster)
    work = itertools.cycle(
        [
            ("node", "reload", "--process", "daemon"),
            ("standby", "n1", "--yes", "--wait"),
            ("online", "n1", "--yes", "--wait"),
        ]
    )

    assert_quiet(cluster, lambda: cluster.ctl(nodes[0], *next(work), timeout=TIMEOUT))

    cluster.ctl(nodes[0], "online", "n1", "--yes", "--wait")


@pytest.mark.long
def test_label_ends_the_alarm_and_a_cut_off_node_names_its_port(cluster, nodes):
    first, _, third = nodes
    set_rules(third, "tcp dport 80 drop")
    await_closed(cluster, "TCP port 80 of load balancer web is closed on n3")
    cluster.ctl(first, "node", "attr", "set", "n3", "ports-closed-to-peers", "80", "-y")
    await_closed(cluster)

    set_rules(third, "tcp dport 7447 drop")

    await_closed(cluster, "TCP port 7447 of n3 is closed to the daemon on n1, n2")
    await_closed(cluster, "TCP port 7447 of the cluster is closed on n3", node=third)
    set_rules(third)
    await_closed(cluster)
