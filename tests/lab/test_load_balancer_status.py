"""Faults beside a healthy HAProxy: unreachable members, and a program on its port."""

import signal

import pytest

from scripts.lab.topology import VIP
from tests.lab.balanced_cluster import TIMEOUT, balanced_cluster

pytestmark = pytest.mark.lab

BLOCK_MEMBERS = """
add table ip test
add chain ip test out { type filter hook output priority 0; }
add rule ip test out ip daddr != 127.0.0.1 tcp dport 8080 reject with tcp reset
"""
FOREIGN = f"""\
frontend foreign
    mode http
    bind {VIP}:80 transparent
    http-request return status 418
"""


@pytest.fixture(scope="module")
def balanced():
    with balanced_cluster() as made:
        yield made


def problems(balanced):
    found = balanced.cluster.status()["problems"]
    return {each["kind"]: f"{each['text']}: {each['cause']}" for each in found}


def await_problem(balanced, kind, text):
    balanced.cluster.wait(
        text, lambda: text in problems(balanced).get(kind, ""), TIMEOUT
    )


def response_code(balanced):
    options = ["-s", "--noproxy", "*", "-m5", "-o/dev/null", "-w%{http_code}"]
    request = ["curl", *options, f"http://{VIP}/health"]
    return balanced.client.run(request, check=False).stdout


def test_address_leaves_a_node_that_reaches_no_member(balanced):
    cluster, first = balanced.cluster, balanced.holder()

    first.run(["nft", BLOCK_MEMBERS])
    await_problem(balanced, "pool-unavailable", "has no server")
    assert response_code(balanced) == "503"
    cluster.wait("a response", lambda: response_code(balanced) == "200", TIMEOUT)
    await_problem(balanced, "pool-degraded", f"the proxy on {first.name} has no")
    balanced.await_convergence()
    second = balanced.holder()

    first.run(["nft", "delete table ip test"])
    cluster.wait("a clean status", lambda: not problems(balanced), TIMEOUT)
    assert balanced.holder() is second is not first


@pytest.mark.long
def test_foreign_haproxy_is_a_problem_and_stops_nothing(balanced):
    cluster, holder = balanced.cluster, balanced.holder()
    config = cluster.lab.directory / "foreign.cfg"
    config.write_text(FOREIGN)
    ours = holder.pids("web-haproxy.master.sock")

    holder.spawn(["haproxy", "-db", "-f", str(config)], config.with_suffix(".log"))
    await_problem(balanced, "resource-degraded", f"also listens on {VIP}:80")
    assert balanced.holder() is holder
    assert ours == holder.pids("web-haproxy.master.sock") != []

    restart = ("resource", "restart", "web-proxy", "--node", holder.name, "--wait")
    assert cluster.ctl(holder, *restart, check=False, timeout=TIMEOUT).returncode == 1
    assert f"another program is listening on {VIP}:80" in str(problems(balanced))
    assert response_code(balanced) == "200"

    holder.send_signal(signal.SIGKILL, "foreign.cfg")
    cluster.ctl(holder, "cleanup", "web-proxy", "--wait", timeout=TIMEOUT)
    cluster.wait("a clean status", lambda: not problems(balanced), TIMEOUT)
