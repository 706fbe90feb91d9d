"""A node that loses its lease stops its resources through their agents."""

from signal import SIGCONT, SIGKILL, SIGSTOP

import pytest

from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.faults import GUARD, RUNNER
from scripts.lab.topology import lab

pytestmark = pytest.mark.lab

TIMEOUT = 40.0
IP = "203.0.113.20"
AGENT = """\
#!/bin/sh
# A resource without a process. All nodes append to one journal.
name=$OCF_RESOURCE_INSTANCE
note() { echo "$1 $name $(hostname)" >>"$OCF_RESKEY_journal"; }
case "$1" in
    start) touch "/run/$name"; note start ;;
    stop)
        [ -e "/run/$name" ] || exit 0
        note stopping
        while [ -e "/srv/slow-$name" ]; do sleep 0.05; done
        [ ! -e "/srv/broken-$name" ] || exit 1
        rm "/run/$name"; note stop ;;
    monitor) [ -e "/run/$name" ] || exit 7 ;;
    meta-data)
        cat <<END
<?xml version="1.0"?>
<resource-agent name="Flag" version="1"><version>1.1</version>
<longdesc>A flag.</longdesc><shortdesc>A flag.</shortdesc>
<parameters><parameter name="journal" required="1"><longdesc>A file.</longdesc>
<shortdesc>A file.</shortdesc><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="3s"/>
<action name="monitor" timeout="20s" interval="1s"/></actions></resource-agent>
END
        ;;
esac
"""
WORKER = """\
#!/bin/sh
# A daemon with a pid file, which the agent does not report to the cluster.
case "$1" in
    start) setsid sleep 1000008 >/dev/null 2>&1 & echo $! >/run/worker ;;
    stop) [ ! -e /run/worker ] || kill "$(cat /run/worker)"; rm -f /run/worker ;;
    monitor) [ -e /run/worker ] && kill -0 "$(cat /run/worker)" || exit 7 ;;
    meta-data) exec "$(dirname "$0")/Flag" meta-data ;;
esac
"""
CONFIGURATION = """\
cluster: {{name: demo}}
resources:
  lower: {{agent: "test:Flag", params: {{journal: {journal}}}}}
  upper: {{agent: "test:Flag", params: {{journal: {journal}}}}}
  vip: {{agent: "clusterd:VIP", params: {{ip: {ip}, prefix: 24, nic: eth0}}}}
  app: {{agent: "clusterd:Process", params: {{command: sleep 1000007}}}}
  worker: {{agent: "test:Worker", params: {{journal: {journal}}}}}
groups:
  flags: {{members: [lower, upper]}}
  service: {{members: [vip, app]}}
"""


@pytest.fixture(scope="module")
def running():
    with lab() as built:
        cluster = Cluster(built)
        (cluster.agents / "test").mkdir()
        for name, text in (("Flag", AGENT), ("Worker", WORKER)):
            agent = cluster.agents / "test" / name
            agent.write_text(text)
            agent.chmod(0o755)
        cluster.start_all()
        cluster.form(timing="fast")
        file = built.directory / "teardown.yaml"
        file.write_text(CONFIGURATION.format(journal=journal_of(cluster), ip=IP))
        cluster.apply(file)
        yield cluster


@pytest.fixture
def cluster(running):
    await_converged(running)
    journal_of(running).write_text("")
    return running


def journal_of(cluster):
    return cluster.lab.directory / "journal"


def journal(cluster, *kinds):
    lines = journal_of(cluster).read_text().splitlines()
    return [each for each in lines if each.split()[0] in kinds]


def await_converged(cluster):
    cluster.wait("all runs", lambda: cluster.is_converged(cluster.status()), TIMEOUT)


def await_journal(cluster, kind, count):
    cluster.wait(kind, lambda: len(journal(cluster, kind)) >= count, TIMEOUT)


def holder(cluster, name):
    return cluster.holder(cluster.status(), name)


def assert_stopped_in_order_before_any_start(cluster, node):
    await_journal(cluster, "start", 2)
    lines = journal(cluster, "start", "stop")
    assert lines[:2] == [f"stop upper {node.name}", f"stop lower {node.name}"]
    assert [each.split()[:2] for each in lines[2:]] == [
        ["start", "lower"],
        ["start", "upper"],
    ]


def test_stops_run_in_order_with_a_frozen_daemon_and_a_dead_runner(cluster):
    node = holder(cluster, "flags")

    node.send_signal(SIGSTOP, DAEMON)
    node.send_signal(SIGKILL, RUNNER)
    try:
        assert_stopped_in_order_before_any_start(cluster, node)
    finally:
        node.send_signal(SIGCONT, DAEMON)


@pytest.mark.variation
def test_stops_go_on_when_the_guard_is_killed_in_the_middle(cluster):
    node = holder(cluster, "flags")
    slow = node.disk / "srv/slow-upper"
    slow.touch()

    node.cut_off()
    try:
        await_journal(cluster, "stopping", 1)
        node.send_signal(SIGKILL, GUARD)
        slow.unlink()
        assert_stopped_in_order_before_any_start(cluster, node)
    finally:
        node.reconnect()

    await_converged(cluster)
    assert cluster.status()["failures"] == [], "a lost lease is no resource failure"


def test_resource_whose_stop_failed_is_not_started_beside_a_node_that_is_back(cluster):
    node = holder(cluster, "flags")
    broken = node.disk / "srv/broken-lower"
    broken.touch()

    node.cut_off()
    try:
        cluster.wait(
            "the node reports the failed stop",
            lambda: "lower may still be running" in str(cluster.status_of(node)),
            TIMEOUT,
        )
    finally:
        node.reconnect()
    await_journal(cluster, "start", 1)
    await_converged(cluster)
    broken.unlink()

    assert journal(cluster, "start") == [f"start upper {node.name}"]


def test_restart_by_hand_changes_the_class_until_the_next_start(cluster):
    def release():
        found = cluster.status()["protection"]
        return next(e["release"] for e in found if e["resource"] == "worker")

    node = holder(cluster, "worker")
    assert release() == "process"

    restart = "setsid sleep 1000008 >/dev/null 2>&1 & echo $! >/run/new"
    replace = "old=$(cat /run/worker); mv /run/new /run/worker; kill $old"
    node.run(["sh", "-c", f"{restart}; {replace}"])

    cluster.wait("class stop", lambda: release() == "stop", TIMEOUT)
    assert "known processes" in cluster.ctl(node, "status", "-o", "wide").stdout
    cluster.ctl(node, "resource", "restart", "worker", "--yes", "--wait")
    cluster.wait("class process", lambda: release() == "process", TIMEOUT)


@pytest.mark.variation
def test_services_in_maintenance_outlast_a_network_fault(cluster):
    node = holder(cluster, "service")
    pids = node.pids("sleep 1000007")
    cluster.ctl(node, "maintenance", "on", "--yes", "--wait")

    for each in cluster.lab.nodes:
        each.cut_off()
    cluster.wait(
        "the lease is lost",
        lambda: "NO QUORUM" in cluster.ctl(node, "status", check=False).stdout,
        TIMEOUT,
    )
    node.run(["sleep", "3"])  # Longer than the lease and the address lifetime.
    for each in cluster.lab.nodes:
        each.reconnect()
    await_converged(cluster)
    address = node.run(["ip", "address", "show", "eth0"]).stdout
    cluster.ctl(node, "maintenance", "off", "--yes", "--wait")

    assert IP in address
    assert node.pids("sleep 1000007") == pids != []
    assert journal(cluster, "start", "stop") == []


def test_services_are_under_the_lease_again_after_maintenance(cluster):
    node = holder(cluster, "service")
    cluster.ctl(node, "maintenance", "on", "--yes", "--wait")
    cluster.ctl(node, "maintenance", "off", "--yes", "--wait")
    await_converged(cluster)

    node.cut_off()
    try:
        cluster.wait(
            "the service elsewhere",
            lambda: (
                cluster.holder(cluster.status(avoid=node), "service")
                not in (None, node)
            ),
            TIMEOUT,
        )
        assert node.pids("sleep 1000007") == []
        assert IP not in node.run(["ip", "address", "show", "eth0"]).stdout
    finally:
        node.reconnect()
