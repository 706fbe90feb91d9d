"""Healthy services survive gaps and a smaller MTU, under systemd and default settings.

The observer is one file, to which each process appends its name, host and PID.
"""

import contextlib
import json
import time
from itertools import groupby

import pytest
import yaml

from clusterd.safety.timing import DEFAULT
from scripts.lab.forming import form_on_rack
from scripts.lab.switch import paths_among, paths_of
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import debian_cluster
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("systemd")]

WRITER = """#!/usr/bin/python3 -S
import os, signal, sys, time
signal.signal(signal.SIGHUP, signal.SIG_IGN)
line = f"{sys.argv[1]} {os.uname().nodename} {os.getpid()}\\n".encode()
while os.write(os.open("/lab/journal", os.O_WRONLY | os.O_APPEND), line):
    os.closerange(3, 9)
    time.sleep(0.05)
"""
UNIT = "[Service]\nExecStart=/lab/writer unit\nExecReload=/bin/kill -HUP $MAINPID\n"
WRITERS = ("unit", "process")
CONFIGURATION = {
    "resources": {
        "vip": {"agent": "clusterd:VIP", "params": {"ip": VIP, "prefix": 24}},
        "unit": {"agent": "systemd:writer"},
        "process": {
            "agent": "clusterd:Process",
            "params": {"command": "/lab/writer process"},
            "operations": {"monitor": {"interval": "1s"}},
        },
    },
    "groups": {"all": {"members": ["vip", *WRITERS]}},
}
ADD_ALERT = """
clusterctl resource create pager clusterd:Alert command=/bin/true --yes
clusterctl constraint colocate pager with vip --yes --wait
"""
"""Nearly every cluster has one, and it must not keep its node from freezing."""


class Site:
    def __init__(self, cluster):
        self.cluster, self.switch = cluster, cluster.rack.switch
        self.hosts = cluster.rack.hosts
        self.journal = cluster.rack.shared / "journal"

    def writers(self, name):
        """Return who has written as `name`, without repetitions."""
        lines = self.journal.read_text().splitlines()
        return [each for each, _ in groupby(e for e in lines if e.startswith(name))]

    def await_health(self):
        def is_healthy(host):
            status = json.loads(shell(host, "clusterctl status -o json || true"))
            kinds = {each["kind"] for each in status.get("problems", ())}
            # A link is reported for minutes after a few gaps.
            return status.get("activity") == "stable" and kinds <= {"link-impaired"}

        for host in self.hosts:
            wait_until("status OK", lambda h=host: is_healthy(h), timeout=TIMEOUT)

    def await_writes(self):
        size = self.journal.stat().st_size

        def have_written():
            new = self.journal.read_text()[size:]
            return all(each in new for each in WRITERS)

        wait_until("both writers", have_written, timeout=TIMEOUT)

    def begin(self):
        """Wait until all is well, and forget the earlier writers."""
        self.await_health()
        self.journal.write_text("")
        self.await_writes()

    def cut_off_holder(self):
        """Wait for the successors; return the directory in /proc of the former unit."""
        (unit,) = self.writers("unit")
        former = self.cluster.holder()
        former.cut_off()
        wait_until(
            "the successors",
            lambda: all(len(self.writers(each)) > 1 for each in WRITERS),
            timeout=TIMEOUT,
        )
        return former.path(f"/proc/{unit.split()[-1]}")

    def kill_guard(self, host, process):
        """Check that the next guard kills a frozen process."""
        assert "clusterd-frozen" in (process / "cgroup").read_text()
        shell(host, "pkill -KILL -f '[c]lusterd.guard'")
        wait_until("the kill", lambda: not process.exists())

    def reconnect(self, former):
        """Check that the former writers have not written since their successors."""
        former.reconnect()
        self.await_health()
        assert [len(self.writers(each)) for each in WRITERS] == [2, 2]

    def gap(self, hosts, seconds):
        """Check that a gap restarts nothing; return the time without an address."""
        holder, since = self.cluster.holder(), boot_now()
        losses, thaws = self.count("node-lost"), self.count("thawed")
        self.switch.start_gap(hosts, seconds)
        time.sleep(seconds + DEFAULT.lease)
        self.await_writes()
        self.await_health()
        assert [len(self.writers(each)) for each in WRITERS] == [1, 1]
        assert (self.cluster.holder(), self.count("node-lost")) == (holder, losses)
        assert (self.count("thawed") > thaws) == (seconds > DEFAULT.lease)
        assert self.cluster.holders.overlap_seconds(since) == 0
        return self.cluster.holders.vacant_seconds(since)

    def count(self, kind):
        return shell(self.hosts[0], "clusterctl history -o json").count(f'"{kind}"')


@contextlib.contextmanager
def running_site(directory):
    """Form a cluster, and run the writers."""
    with debian_cluster(directory) as cluster:
        site, shared = Site(cluster), cluster.rack.shared
        site.journal.touch()
        (shared / "writer").write_text(WRITER)
        (shared / "writer").chmod(0o755)
        (shared / "writer.service").write_text(UNIT)
        (shared / "cluster.yaml").write_text(yaml.safe_dump(CONFIGURATION))
        cluster.on_all("cp /lab/writer.service /etc/systemd/system")
        # A join must survive a path with a smaller MTU too.
        heal = site.switch.limit_mtu(paths_among(site.hosts), 1280)
        form_on_rack(site.hosts, "--cluster=gaps")
        heal()
        shell(site.hosts[0], "clusterctl config apply /lab/cluster.yaml --yes --wait")
        yield site


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with running_site(tmp_path_factory.mktemp("gaps")) as site:
        shell(site.hosts[0], ADD_ALERT)
        yield site


@pytest.fixture
def site(running):
    running.begin()
    return running


@pytest.mark.variation
def test_short_gap_of_the_holder_interrupts_nothing(site):
    assert site.gap([site.cluster.holder()], DEFAULT.longest_gap - 0.5) == 0


@pytest.mark.variation_except("with UDP")
@pytest.mark.parametrize("has_udp", [True, False], ids=["with UDP", "gRPC alone"])
def test_long_gap_with_a_small_mtu_only_freezes_the_resources(site, has_udp):
    paths = paths_among(site.hosts)
    heals = [site.switch.limit_mtu(paths, 1280)]
    heals += [] if has_udp else [site.switch.drop_udp(paths)]
    try:
        assert site.gap(site.hosts, 2 * DEFAULT.lease) > 0
    finally:
        for heal in heals:
            heal()


def test_frozen_processes_never_run_again_after_a_takeover(site):
    former = site.cluster.holder()

    process = site.cut_off_holder()
    shell(former, "systemctl reload writer; systemctl thaw writer")
    site.kill_guard(former, process)

    site.reconnect(former)


@pytest.mark.variation
def test_status_names_the_latency_of_a_slow_node(site):
    first, slow, _ = site.hosts
    sending = [each for each in paths_of(slow, site.hosts) if each[0] is slow]

    def names_latency():
        return "responses have taken up to 3." in " ".join(
            shell(first, "clusterctl status --problems || true").split()
        )

    heal = site.switch.delay(sending, 3.0)
    try:
        wait_until("the latency is reported", names_latency, timeout=TIMEOUT)
    finally:
        heal()
