"""Faults of the proxy that has the address: itself, its members, and its port."""

import signal

import pytest

from scripts.lab.demo.faults import HAPROXY
from scripts.lab.testbed import wall_now
from scripts.lab.topology import VIP
from tests.lab.balanced_cluster import TIMEOUT, balanced_cluster
from tests.lab.proxy_faults import kill_proxy, suspend_proxy, suspend_worker

pytestmark = [pytest.mark.lab, pytest.mark.variation]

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


@pytest.mark.parametrize(
    "fault",
    [kill_proxy, suspend_proxy, pytest.param(suspend_worker, marks=pytest.mark.long)],
)
def test_address_leaves_a_failed_proxy_and_does_not_return(balanced, fault):
    cluster, first, since = balanced.cluster, balanced.holder(), wall_now()
    sick = set(first.pids(HAPROXY))

    def is_replaced():
        running = set(first.pids(HAPROXY))
        return running and running.isdisjoint(sick)

    fault(first)
    cluster.wait("a new proxy", is_replaced, TIMEOUT)
    balanced.await_convergence()
    failures = [each for each in cluster.history(since) if each["kind"] == "failed"]
    cluster.ctl(first, "cleanup", "web-proxy", "--wait", timeout=TIMEOUT)
    cluster.wait("a clean status", lambda: not problems(balanced), TIMEOUT)

    assert balanced.holder() is not first
    assert response_code(balanced) == "200"
    assert len(failures) == 1
    assert ("HAProxy hangs" in str(failures)) == (fault is not kill_proxy)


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
