"""PostgreSQL, started by a oneshot unit through `su -`, on hosts with the package.

With `pam_systemd` the server runs in a session of its own, and otherwise in the unit's
cgroup. Its stop waits for clients, so it outlasts its timeout while one is connected.
"""

import contextlib
import json
import subprocess
import time
from pathlib import Path

import pytest

from scripts.lab.forming import form_on_rack
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import debian_hosts, use_package
from tests.lab.howto.page import shell

PG_CTL = max(Path("/usr/lib/postgresql").glob("*/bin/pg_ctl"), default=None)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
    pytest.mark.skipif(PG_CTL is None, reason="needs the package postgresql"),
]

DATA = "/var/lib/postgresql/legacy"
UNIT = f"""\
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=su - postgres -c "{PG_CTL} -D {DATA} -l {DATA}/log -w start"
ExecStop=su - postgres -c "{PG_CTL} -D {DATA} -m smart stop"
"""
CONFIGURATION = {
    "resources": {
        "db": {"agent": "systemd:legacy", "operations": {"stop": {"timeout": "8s"}}}
    }
}
GAP = 25.0
"""Seconds; more than a host takes to reset itself for a stop of 8 s that fails."""


class Site:
    def __init__(self, hosts):
        self.hosts = hosts

    def servers(self):
        """Return the host and the process of each running server."""
        find = f"pgrep -f '^[^ ]*/postgres -D {DATA}' || true"
        return [(e, pid) for e in self.hosts for pid in shell(e, find).split()]

    def status(self):
        return json.loads(shell(self.hosts[0], "clusterctl status -o json || true"))

    def await_server(self, other_than=None):
        def is_running():
            status = self.status()
            states = [each["state"] for each in status.get("resources", ())]
            is_settled = states == ["started"] and status["activity"] == "stable"
            return is_settled and self.servers() not in ([], [other_than])

        wait_until(
            "a new server", is_running, timeout=60, interval=0.5, describe=self.status
        )
        (server,) = self.servers()
        assert [each.resets for each in self.hosts] == [[]] * len(self.hosts)
        return server

    @contextlib.contextmanager
    def client(self, host):
        psql = "exec setpriv --reuid postgres psql -qc 'select pg_sleep(300)'"
        command = [*host.nsenter_command(), "sh", "-c", psql]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as client:
            try:
                shell(host, "until pgrep -f '^postgres: .* SELECT'; do sleep 0.1; done")
                yield
            finally:
                client.kill()

    @contextlib.contextmanager
    def gap(self):
        for host in self.hosts:
            host.cut_off()
        yield
        time.sleep(GAP)
        assert self.servers() == []
        for host in self.hosts:
            host.reconnect()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    package = clusterd_package(tmp_path_factory.mktemp("package"))
    directory = tmp_path_factory.mktemp("oneshot")
    with debian_hosts(directory, prepare=lambda e: use_package(e, package)) as booted:
        hosts = booted.rack.hosts
        for host in hosts:
            host.path("/etc/systemd/system/legacy.service").write_text(UNIT)
        booted.on_all(
            "install -d -o postgres /run/postgresql; systemctl daemon-reload\n"
            f"su - postgres -c '{PG_CTL.with_name('initdb')} --no-sync {DATA}'"
        )
        form_on_rack(hosts)
        (booted.rack.shared / "site.yaml").write_text(json.dumps(CONFIGURATION))
        shell(hosts[0], "clusterctl config apply /lab/site.yaml --yes --wait")
        yield booted


@pytest.fixture(scope="module", params=["session", "no-session"])
def site(cluster, request):
    site, has_session = Site(cluster.rack.hosts), request.param == "session"
    if not has_session:
        cluster.on_all("sed -i /pam_systemd/d /etc/pam.d/common-session")
    shell(site.hosts[0], "clusterctl resource restart db --yes --wait")
    host, pid = site.await_server()
    assert ("/session-" in shell(host, f"cat /proc/{pid}/cgroup")) == has_session
    return site


def test_crashed_server_is_restarted(site):
    host, pid = old = site.await_server()

    shell(host, f"kill -KILL {pid}")

    site.await_server(other_than=old)
    assert "its daemon postgres" in json.dumps(site.status()["failures"])
    shell(host, "clusterctl cleanup --yes --wait")


def test_restart_kills_a_server_that_waits_for_its_client(site):
    host, _ = old = site.await_server()

    with site.client(host):
        shell(host, "clusterctl resource restart db --yes --no-wait")

        site.await_server(other_than=old)


def test_gap_with_a_connected_client_causes_no_reset(site):
    host, _ = old = site.await_server()

    with site.client(host), site.gap():
        pass

    site.await_server(other_than=old)


def test_crash_at_the_beginning_of_a_gap_causes_no_reset(site):
    host, pid = old = site.await_server()

    with site.gap():
        shell(host, f"kill -KILL {pid}")

    site.await_server(other_than=old)
