"""A declared load balancer follows members, nodes and writers on a real cluster."""

import json
import shutil
import signal
import sys
from collections import Counter
from pathlib import Path

import pytest
import yaml

from scripts.lab.cluster import BIN, DAEMON, Cluster
from scripts.lab.topology import VIP, lab
from scripts.lab.waiting import wait_for_text
from tests.agents.certificates import certificate

pytestmark = [pytest.mark.lab, pytest.mark.variation]

PROGRAM = [sys.executable, "-IS", "/srv/named_backend.py"]
TIMEOUT = 60.0
ROUND_ROBIN, COOKIE, APP_COOKIE, SOURCE, WRITER, TCP, EXTRA = range(80, 87)
SOURCES = [f"{VIP.rpartition('.')[0]}.{210 + n}" for n in range(6)]


def listener(port, **options):
    members = [{"resource": "api-clone", "port": 8080}]
    # Without checks, only the cluster can take a member out.
    return {"port": port, "members": members, "check": False, **options}


def apply(cluster, *, drain_timeout="3s", **extra):
    listeners = {
        "plain": listener(ROUND_ROBIN),
        "cookie": listener(COOKIE, persistence="cookie"),
        "app": listener(APP_COOKIE, persistence={"app-cookie": "session"}),
        "source": listener(SOURCE, persistence="source"),
        "db": listener(WRITER, protocol="tcp", algorithm="single"),
        "tcp": listener(TCP, protocol="tcp"),
        **extra,
    }
    params = {"command": " ".join([*PROGRAM, "serve", "8080"]), "check": "tcp:8080"}
    web = {"address": VIP, "drain-timeout": drain_timeout, "listeners": listeners}
    document = {
        "resources": {"api": {"agent": "clusterd:Process", "params": params}},
        "clones": {"api-clone": {"resource": "api"}},
        "load-balancers": {"web": web},
    }
    file = cluster.lab.directory / "cluster.yaml"
    file.write_text(yaml.safe_dump(json.loads(json.dumps(document))))
    return ctl(
        cluster, "config", "apply", str(file), "--yes", "--wait=60s", check=False
    )


def ctl(cluster, *words, check=True):
    node = cluster.lab.alive()[0]
    return cluster.ctl(node, *words, check=check, timeout=2 * TIMEOUT)


def ask(cluster, requests):
    """Send `(port, path, source, cookie)` requests to the address."""
    text = json.dumps([[VIP, *each] for each in requests])
    return json.loads(cluster.lab.client.run([*PROGRAM, "ask", text]).stdout)


def count(cluster, port, times=6):
    return Counter(name for name, _ in ask(cluster, [(port, "/", "", "")] * times))


def hold(cluster, port, name):
    """Open a lasting connection; return its process and its member."""
    log = cluster.lab.directory / f"{name}.log"
    process = cluster.lab.client.spawn([*PROGRAM, "hold", VIP, str(port)], log)
    return process, wait_for_text(log).split()[0]


def holder(cluster):
    return cluster.holder(cluster.status(), "web")


def await_health(cluster):
    cluster.wait("health", lambda: cluster.is_healthy(cluster.status()), TIMEOUT)


@pytest.fixture(scope="module")
def shared():
    with lab() as built:
        for host in (*built.nodes, built.client):
            shutil.copy(Path(__file__).with_name("named_backend.py"), host.disk / "srv")
        for source in SOURCES:
            built.client.run(["ip", "address", "add", f"{source}/24", "dev", "eth0"])
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form()
        applied = apply(cluster)
        assert applied.returncode == 0, applied.stderr
        yield cluster


@pytest.fixture
def cluster(shared):
    await_health(shared)
    return shared


def test_instances_leave_and_join_the_pool(cluster):
    assert count(cluster, ROUND_ROBIN) == {"n1": 2, "n2": 2, "n3": 2}

    ctl(cluster, "resource", "ban", "api-clone", "n2", "--yes", "--wait")
    assert count(cluster, ROUND_ROBIN) == {"n1": 3, "n3": 3}

    ctl(cluster, "resource", "unban", "api-clone", "n2", "--yes", "--wait")
    assert set(count(cluster, ROUND_ROBIN)) == {"n1", "n2", "n3"}


def test_node_that_cannot_load_a_version_keeps_the_old_one_and_says_so(cluster):
    node, old = holder(cluster), cluster.status()["config"]["version"]
    log = cluster.lab.directory / "blocker.log"
    blocker = node.spawn([*PROGRAM, "serve", str(EXTRA)], log)
    cluster.wait("the occupied port", lambda: count(cluster, EXTRA, 1)[node.name], 10.0)

    applied = apply(cluster, extra=listener(EXTRA))

    problem = f"the proxy of web on {node.name} still serves configuration v{old}"
    assert applied.returncode == 1
    assert problem in " ".join(applied.stderr.split())
    status = cluster.status()
    assert status["health"] == "DEGRADED"
    assert [problem in each["text"] for each in status["problems"]] == [True]
    assert set(count(cluster, ROUND_ROBIN)) == {"n1", "n2", "n3"}

    node.send_signal(signal.SIGKILL, f"serve {EXTRA}$")
    blocker.wait(TIMEOUT)
    await_health(cluster)
    assert set(count(cluster, EXTRA)) == {"n1", "n2", "n3"}


@pytest.mark.long
def test_lasting_connection_delays_a_stop_and_is_then_closed(cluster):
    assert apply(cluster, drain_timeout="8s").returncode == 0
    process, name = hold(cluster, TCP, "delay")

    ctl(cluster, "resource", "ban", "api-clone", name, "--yes", "--no-wait")
    cluster.wait("the drain", lambda: name not in count(cluster, TCP), TIMEOUT)

    assert "waits for load balancer web" in ctl(cluster, "operation", "list").stdout
    assert process.poll() is None
    assert process.wait(TIMEOUT) == 0
    assert "has not drained api" in cluster.log_of(cluster.lab.node(name)).read_text()
    ctl(cluster, "resource", "unban", "api-clone", name, "--yes", "--wait")


@pytest.mark.long
def test_daemon_reload_and_runner_restart_keep_connections(cluster):
    process, name = hold(cluster, WRITER, "probes")
    node, since = cluster.lab.node(name), cluster.status()["now_wall"]
    (daemon,) = node.pids(DAEMON)

    node.send_signal(signal.SIGHUP, DAEMON)
    cluster.wait("the reload", lambda: daemon not in node.pids(DAEMON), TIMEOUT)
    ctl(cluster, "wait")
    node.send_signal(signal.SIGKILL, r"clusterd\.runner ")
    cluster.wait(
        "the new runner",
        lambda: any(e["kind"] == "runner-anew" for e in cluster.history(since)),
        TIMEOUT,
    )
    ctl(cluster, "wait")

    assert process.poll() is None
    assert count(cluster, WRITER) == {name: 6}
    cluster.lab.client.send_signal(signal.SIGKILL, f"hold {VIP}")
    process.wait(TIMEOUT)


@pytest.mark.long
def test_node_that_lacks_a_secret_serves_it_once_the_file_is_there(cluster):
    pem = certificate(cluster.lab.directory / "web.pem", days=30)
    script = '"$0" secret set web-pem < "$1"'
    cluster.lab.nodes[0].run(["sh", "-c", script, str(BIN / "clusterctl"), str(pem)])
    assert apply(cluster, tls=listener(443, tls="secret:web-pem")).returncode == 0
    file = cluster.lab.node("n3").disk / "srv/secrets/web-pem"

    file.rename(file.with_name("away"))
    cluster.wait("the problem", lambda: cluster.status()["problems"], TIMEOUT)
    (problem,) = cluster.status()["problems"]
    assert "on n3" in problem["text"]
    assert "web-pem" in problem["cause"]

    file.with_name("away").rename(file)
    await_health(cluster)


@pytest.mark.long
def test_writer_that_fails_its_check_is_replaced_for_good(cluster):
    check = {"path": "/", "interval": "200ms", "timeout": "1s", "fall": 2}
    db = listener(WRITER, protocol="tcp", algorithm="single", check=check)
    assert apply(cluster, db=db).returncode == 0
    process, name = hold(cluster, WRITER, "check")

    cluster.lab.node(name).send_signal(signal.SIGSTOP, "serve 8080$")
    assert process.wait(TIMEOUT) == 0
    cluster.lab.node(name).send_signal(signal.SIGCONT, "serve 8080$")
    await_health(cluster)

    (writer,) = count(cluster, WRITER)
    assert writer in {"n1", "n2", "n3"} - {name}
    assert "fails its health check" in ctl(cluster, "history", "-o", "json").stdout


@pytest.mark.long
def test_removed_load_balancer_leaves_no_files_or_processes(cluster):
    file = cluster.lab.directory / "empty.yaml"
    file.write_text("resources: {}\n")

    def leftovers(node):
        files = node.run(["ls", "/run/clusterd/balancers"]).stdout
        return files, node.pids("^[^ ]*haproxy ")

    nodes = cluster.lab.nodes
    assert all(all(leftovers(each)) for each in nodes)

    ctl(cluster, "config", "apply", str(file), "--yes", "--wait")

    cluster.wait("cleanup", lambda: not any(any(leftovers(e)) for e in nodes), TIMEOUT)
    assert apply(cluster).returncode == 0


def test_power_cut_keeps_persistence_and_changes_the_writer_for_good(cluster):
    (name,) = count(cluster, WRITER)
    victim = cluster.lab.node(name)
    if holder(cluster) is not victim:
        ctl(cluster, "move", "web", name, "--yes", "--wait")
    logins = [
        (port, "/login", source, "")
        for port in (COOKIE, APP_COOKIE, SOURCE)
        for source in SOURCES
    ]
    sessions = [
        ((port, "/", source, cookie), member)
        for (port, _, source, _), (member, cookie) in zip(
            logins, ask(cluster, logins), strict=True
        )
        if member != name
    ]
    assert len(sessions) == 12
    ctl(cluster, "wait")

    victim.power_off()
    cluster.wait("the failover", lambda: holder(cluster) not in (None, victim), TIMEOUT)
    ctl(cluster, "wait")

    survivors = {each.name for each in cluster.lab.alive()}
    assert set(count(cluster, ROUND_ROBIN)) == survivors
    # Twice in a row, so that round robin cannot give the right member by chance.
    again = [each for each in sessions for _ in range(2)]
    answers = ask(cluster, [request for request, _ in again])
    assert [(e[0], a[0]) for e, a in zip(again, answers, strict=True)] == again
    (writer,) = count(cluster, WRITER)
    assert writer in survivors

    victim.power_on()
    cluster.start(victim)
    await_health(cluster)
    ctl(cluster, "move", "web", name, "--yes", "--wait")

    assert set(count(cluster, ROUND_ROBIN)) == {"n1", "n2", "n3"}
    assert count(cluster, WRITER) == {writer: 6}
