"""Execute the how-tos on Kubernetes, Patroni and the OpenStack installers.

They share one cluster, and an observer of the address outside it.
"""

import json
import shutil
import time

import pytest

from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.traffic import outage
from scripts.lab.waiting import wait_until
from tests.lab.howto import other_systems
from tests.lab.howto.debian_cluster import debian_cluster, form_cluster
from tests.lab.howto.other_systems import PATRONICTL, ApiClient, patroni_hosts
from tests.lab.howto.page import follow, section, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.usefixtures("systemd"),
]
needs_patroni = pytest.mark.skipif(
    not (shutil.which("patroni") and shutil.which("etcd")),
    reason="needs the Debian packages patroni, python3-etcd and etcd-server",
)

TIMEOUT = 90.0
KUBERNETES = "balance-the-kubernetes-api.md"
PATRONI = "follow-patroni.md"
OPENSTACK = "replace-keepalived-in-openstack.md"
CLEAR = "echo 'resources: {}' >none.yaml; clusterctl config apply none.yaml -y --wait"
SAME_PORT = "sed s/8443/6443/ k8s.yaml >same.yaml; clusterctl config validate same.yaml"
PAGER = """\
rm -f /lab/alerts; touch /lab/alerts
clusterctl resource create pager clusterd:Alert 'events=incidents problem failover' \
    "command=sh -c 'cat >>/lab/alerts; echo >>/lab/alerts'" --yes --wait
"""
REFERENCE = """\
cat k8s.yaml - >both.yaml <<END
  page:
    address: k8s
    listeners:
      http:
        port: 8000
        members: [203.0.113.101:8080, 203.0.113.102:8080, 203.0.113.103:8080]
        check: {path: /}
END
clusterctl config apply both.yaml --yes --wait
"""
PAGE = """\
printf 'frontend page\n mode http\n timeout client 10s\n bind :8080
 http-request return status 200 content-type text/plain string ok\n' >/run/page.cfg
systemd-run --collect --unit=page haproxy -db -f /run/page.cfg
"""


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with (
        pytest.MonkeyPatch.context() as environment,
        debian_cluster(tmp_path_factory.mktemp("rack")) as cluster,
    ):
        environment.setenv("no_proxy", "*")
        other_systems.name_hosts(cluster)
        form_cluster(cluster)
        yield cluster


@pytest.fixture
def cluster(shared):
    """Remove all resources and other systems; afterwards, rule out two holders."""
    shell(shared.hosts["n1"], CLEAR)
    shared.on_all(other_systems.STOP_ALL)
    await_health(shared, "ok")
    await_holders(shared, ())
    began = boot_now()
    yield shared
    assert shared.holders.overlap_seconds(began) == 0


def status(cluster, on="n1"):
    return json.loads(shell(cluster.hosts[on], "clusterctl status -o json || true"))


def await_health(cluster, health, on="n1"):
    """Return the problems, once the cluster has that health."""

    def current():
        found = status(cluster, on)
        return found if found["health"].lower() == health else None

    return wait_until(
        f"health {health}",
        current,
        timeout=TIMEOUT,
        interval=0.2,
        describe=lambda: str(status(cluster, on)["problems"]),
    )["problems"]


def await_holders(cluster, names):
    wait_until(
        f"the address on {names}", lambda: cluster.holders.now == names, timeout=TIMEOUT
    )


def await_other_holder(cluster, old):
    wait_until(
        f"the address leaves {old}",
        lambda: cluster.holders.now not in ((), (old,)),
        timeout=TIMEOUT,
    )


def report(what):
    print(f"MEASURED {what}")  # noqa: T201  # The measurement.


def balance_kubernetes(cluster, client, start_servers):
    """Follow the page's first section, and check the listener that it rules out."""
    n1, before = cluster.hosts["n1"], {}

    def accepts_connections():
        assert len(cluster.holders.now) == 1
        shell(n1, f"bash -c '</dev/tcp/{VIP}/8443'")
        assert "member on n1, n2, n3, which cannot" in shell(n1, f"{SAME_PORT} 2>&1")

    def serve():
        start_servers(cluster)
        cluster.on_all(
            "until curl -fks https://localhost:6443/readyz; do sleep 0.2; done"
        )
        await_health(cluster, "ok")
        client.await_service()
        refusal = shell(n1, f"{SAME_PORT} 2>&1 && exit 1; true")
        assert "where a program listens on port 6443 of all addresses" in refusal
        before.update(time=boot_now(), holder=cluster.holder().name)

    def lost_nothing():
        await_other_holder(cluster, before["holder"])
        client.await_service()
        requests = client.since(before["time"])
        report(f"move: {outage(requests).failed} of {len(requests)} requests failed")
        assert outage(requests).failed == 0

    hooks = {"no-member": accepts_connections, "servers": serve, "moved": lost_nothing}
    follow(section(KUBERNETES, "Balance the API servers"), cluster.hosts, hooks)


def keep_port_6443(cluster):
    def follows_ready():
        with ApiClient(cluster.rack, 6443) as client:
            client.await_service(5)
            holder = cluster.holder()
            shell(holder, "systemctl kill --signal=KILL kube-apiserver")
            await_other_holder(cluster, holder.name)
            client.await_service(5)

    shell(cluster.hosts["n1"], CLEAR)
    hooks = {"follows-ready": follows_ready}
    follow(section(KUBERNETES, "Keep port 6443"), cluster.hosts, hooks)


def test_kubernetes_address_serves_stand_ins_through_a_move(cluster):
    with ApiClient(cluster.rack, 8443) as client:
        balance_kubernetes(cluster, client, other_systems.start_tls_stand_ins)
    keep_port_6443(cluster)


def test_openstack_addresses_follow_haproxy_through_its_restarts(cluster):
    def deploy():
        await_health(cluster, "failed")
        other_systems.start_installer_proxies(cluster)
        await_health(cluster, "ok")
        assert "198.51.100.10" in shell(cluster.holder(), "ip address")

    def restart_as_the_handlers_do():
        cluster.begin_measurement()
        master, began = cluster.holder(), boot_now()
        backups = [each for each in cluster.hosts if each != master.name]
        cluster.on_all(
            "systemctl stop haproxy; sleep 1; systemctl start haproxy", backups
        )
        assert outage(cluster.traffic.since(began)).seconds < 0.5
        shell(master, "systemctl stop haproxy")
        await_other_holder(cluster, master.name)
        shell(master, "systemctl start haproxy")
        await_health(cluster, "ok")
        report(f"handlers: {outage(cluster.traffic.since(began))}")
        if cluster.holder().name != "n1":
            shell(master, "clusterctl move api n1 --yes --wait")
        cluster.begin_measurement()
        times.append(boot_now())

    def restart_n1():
        assert cluster.holder().name != "n1"
        shell(cluster.hosts["n1"], "systemctl restart haproxy")

    times = []
    hooks = {
        "deployed": deploy,
        "handlers": restart_as_the_handlers_do,
        "restart-n1": restart_n1,
    }
    follow(section(OPENSTACK), cluster.hosts, hooks)

    await_health(cluster, "ok")
    cluster.begin_measurement()
    report(f"standby and restart: {outage(cluster.traffic.since(times[0]))}")
    command = (
        section(OPENSTACK, "openstack-ansible").split("command: ")[1].split("\n")[0]
    )
    holder = cluster.holder()
    shell(holder, f"clusterctl resource update proxy 'command={command}' --yes --wait")
    shell(holder, "systemctl stop haproxy")
    await_other_holder(cluster, holder.name)


def await_leader(cluster, without=None):
    """Wait until the primary, on a host other than `without`, has the address."""

    def is_followed():
        primaries = patroni_hosts(cluster, "primary", without)
        return len(primaries) == 1 and cluster.holders.now == primaries

    wait_until("the address on the leader", is_followed, timeout=TIMEOUT, interval=0.2)
    leader = cluster.holder()
    other = next(e for e in cluster.rack.hosts if e.name not in (leader.name, without))
    query = f"psql -h {VIP} -U postgres -Atc 'SELECT pg_is_in_recovery()'"
    wait_until(
        "a writable server",
        lambda: shell(other, f"PGCONNECT_TIMEOUT=2 {query} || true") == "f\n",
        timeout=TIMEOUT,
    )
    return leader


def await_replicas(cluster):
    """Return the names of the replicas, once both stream from the primary."""
    query = "SELECT application_name FROM pg_stat_replication WHERE state = 'streaming'"

    def streaming():
        psql = f'psql -h 127.0.0.1 -U postgres -Atc "{query}" || true'
        names = "".join(cluster.on_all(psql)).split()
        is_ready = len(names) == len(patroni_hosts(cluster, "replica")) == 2
        return sorted(names) if is_ready else None

    return wait_until("two replicas", streaming, timeout=TIMEOUT, interval=0.5)


def follow_patroni(cluster):
    other_systems.start_patroni(cluster)
    wait_until(
        "a leader",
        lambda: patroni_hosts(cluster, "primary"),
        timeout=TIMEOUT,
        interval=0.5,
    )

    def settle():
        await_leader(cluster)
        await_replicas(cluster)
        await_health(cluster, "ok")

    follow(section(PATRONI), cluster.hosts, {"on-leader": settle})
    shell(cluster.hosts["n1"], PAGER)


def switch_over(cluster):
    old, began = cluster.holder(), boot_now()
    nodes = f"--master {old.name} --candidate {await_replicas(cluster)[0]}"
    wait_until(
        "Patroni accepts the switchover",
        lambda: "Success" in shell(old, f"{PATRONICTL} switchover --force {nodes}"),
        timeout=TIMEOUT,
        interval=1.0,
    )
    await_leader(cluster, without=old.name)
    report(f"switchover: no holder {cluster.holders.vacant_seconds(began):.2f} s")
    assert await_health(cluster, "ok") == []


def alerts(cluster):
    lines = (cluster.rack.shared / "alerts").read_text().splitlines()
    return [f"{e['kind']}: {e['text']}" for e in map(json.loads, filter(None, lines))]


@needs_patroni
def test_address_follows_a_patroni_switchover_and_faults_are_reported(cluster):
    follow_patroni(cluster)

    switch_over(cluster)

    leader = cluster.holder()
    refusal = shell(leader, f"clusterctl standby {leader.name} --yes 2>&1 || true")
    assert "E-LAST-HOME" in refusal
    replica = next(each for each in cluster.rack.hosts if each is not leader)
    shell(replica, "systemctl kill --signal=KILL db-patroni")
    (problem,) = await_health(cluster, "degraded")
    assert "`curl` exited 7" in problem["cause"]
    assert cluster.holder() is leader
    wait_until("an alert", lambda: alerts(cluster), timeout=TIMEOUT)
    assert alerts(cluster)[0].startswith("problem: ")
    assert f"leader is degraded on {replica.name}" in alerts(cluster)[0]


@pytest.mark.long
@needs_patroni
def test_address_follows_patroni_through_switchovers_and_faults(cluster):
    follow_patroni(cluster)

    for _ in range(5):
        switch_over(cluster)
    time.sleep(25)  # The periodic readiness test, and the delay of an incident's alert.
    assert (status(cluster)["problems"], alerts(cluster)) == ([], [])

    killed, began = cluster.holder(), boot_now()
    shell(killed, "systemctl kill --signal=KILL db-patroni")
    await_health(cluster, "failed")
    await_leader(cluster, without=killed.name)
    report(f"killed leader: no holder {cluster.holders.vacant_seconds(began):.2f} s")
    await_health(cluster, "degraded")
    assert any("db-ip" in each for each in alerts(cluster))
    shell(killed, other_systems.START_PATRONI)
    await_replicas(cluster)
    await_health(cluster, "ok")

    isolated, began = cluster.holder(), boot_now()
    isolated.cut_off()
    try:
        leader = await_leader(cluster, without=isolated.name)
        report(f"partition: no holder {cluster.holders.vacant_seconds(began):.2f} s")
        # Patroni 3.0 would take the leader key back, and split the timeline.
        shell(isolated, "systemctl kill --signal=KILL db-patroni")
    finally:
        isolated.reconnect()
    shell(leader, f"clusterctl wait {isolated.name} --for online")
    shell(isolated, other_systems.START_PATRONI)
    await_replicas(cluster)
    await_health(cluster, "ok")
    assert cluster.holder() is leader

    shell(leader, f"{PATRONICTL} pause --wait")
    shell(leader, "kill -INT $(head -n 1 /run/patroni/data/postmaster.pid)")
    problems = await_health(cluster, "failed")
    assert ([each["what"] for each in problems], cluster.holders.now) == (["db-ip"], ())


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")
def test_kubernetes_address_serves_real_api_servers_through_faults(cluster, tmp_path):
    """This leaves a host without power, so it must be the last test."""
    other_systems.fetch_kubernetes(tmp_path / "conda", cluster.rack.shared)
    with ApiClient(cluster.rack, 8443) as client:
        balance_kubernetes(cluster, client, other_systems.start_api_servers)
        cluster.on_all(PAGE)
        shell(cluster.hosts["n1"], REFERENCE)
        with ApiClient(cluster.rack, 8000, has_tls=False) as reference:
            await_health(cluster, "ok")
            reference.await_service()
            holder, began = cluster.holder(), boot_now()

            cluster.power_off(holder)

            await_other_holder(cluster, holder.name)
            for each in (client, reference):
                each.await_service(200)

    api, page = (slow_period(each.since(began)) for each in (client, reference))
    report(f"power cut: slow or failed for {api:.2f} s, a web page for {page:.2f} s")
    assert api < page + 3  # Their health checks are up to 2 s apart.


def slow_period(requests):
    """Return the seconds from the first to the last request that failed or waited."""
    starts = [e.start for e in requests if not e.is_ok or e.end - e.start > 1]
    return starts[-1] - starts[0]
