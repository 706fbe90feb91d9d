"""DRBD, ext4, NFS and an address on Debian's kernel lose no acknowledged write."""

import json
import shlex
import time
from itertools import pairwise

import yaml

from scripts.lab.cluster import ROOT
from scripts.lab.waiting import wait_until
from tests.lab.debian import clusterd_package
from tests.lab.howto.page import follow, section
from tests.lab.vm.machines import CLIENT, MARKS, virtual_machines

pytestmark = MARKS

TIMEOUT = 900.0
WATCHDOG_WAIT = 63.0
"""After this time, a trusted watchdog would allow the failover; profile `slow`."""
WRITER = """
import os, time
file = os.open("/mnt/numbers", os.O_WRONLY | os.O_CREAT)
for number in range(20_000):
    os.write(file, b"%d " % number)
    os.fsync(file)
    print(number, time.monotonic(), flush=True)
    time.sleep(0.5)
"""
"""It keeps one file open, and ends at the first error."""


class Site:
    """The servers n1 and n2, their witness, and the client."""

    def __init__(self, hypervisor):
        self.hypervisor, self.hosts = hypervisor, hypervisor.machines
        self.client, self.witness = self.hosts[CLIENT], hypervisor.rack.hosts[2]
        self.servers = [self.hosts["n1"], self.hosts["n2"]]
        self._measured = 0

    def form_cluster(self):
        first, second = self.servers
        first.run("clusterctl cluster init --cluster=files --timing=slow")
        token = json.loads(first.run("clusterctl cluster token -o json"))
        second.run(f"clusterctl cluster join {token['token']}")
        token = json.loads(first.run("clusterctl cluster token --witness -o json"))
        self.witness.run("clusterctl", "cluster", "join", token["token"])

    def copy_example(self):
        config = yaml.safe_load((ROOT / "examples/nfs/cluster.yaml").read_text())
        config["resources"]["power"] = {
            "agent": "fence:fence_qemu",
            "params": {"pcmk_host_list": "n1 n2"},
        }
        config["operation-defaults"] = {"meta": {"timeout": "120s"}}  # For emulation.
        text = shlex.quote(yaml.safe_dump(config))
        # Under emulation, the first call of the agents' `meta-data` can time out.
        validate = "clusterctl config validate /srv/cluster.yaml"
        self.hosts["n1"].run(f"echo {text} >/srv/cluster.yaml; {validate} || true")

    def status(self):
        return json.loads(self.witness.run("clusterctl", "status", "-o", "json"))

    def await_whole(self):
        """Wait until both disks are up to date, and `status` is OK."""

        def is_whole():
            status = self.status()
            return status["activity"] == "stable" and status["health"] == "OK"

        for each in self.servers:
            each.await_boot()
        wait_until("status OK", is_whole, timeout=TIMEOUT, interval=3.0)
        # The handler runs on the other node just before DRBD reports the new state.
        server, wanted = self.server(), "ds:UpToDate/UpToDate"
        wait_until(
            wanted,
            lambda: wanted in server.run("cat /proc/drbd"),
            timeout=60.0,
            interval=2.0,
        )

    def server(self):
        """Return the only machine that has the file system mounted."""
        (found,) = (e for e in self.servers if "drbd0" in e.run("cat /proc/mounts"))
        return found

    def start_writing(self):
        script = f"python3 -c {shlex.quote(WRITER)}"
        self.client.run(f"setsid {script} >/run/acknowledged 2>/run/errors &")
        self.await_service()

    def await_service(self):
        count = len(self._writes())
        wait_until(
            "writes",
            lambda: len(self._writes()) > count + 10,
            timeout=TIMEOUT,
            interval=5.0,
        )

    def check(self, what):
        """Compare the acknowledged writes with the disk, and print the outage."""
        self.await_whole()
        self.await_service()
        writes = self.assert_nothing_lost(self.server())
        times = list(writes.values())[self._measured :]
        outage = max(b - a for a, b in pairwise(times))
        self._measured = len(writes) - 1
        print(f"MEASURED {what}: outage {outage:.0f} s, {len(writes)} writes")  # noqa: T201

    def assert_nothing_lost(self, server):
        writes = self._writes()
        stored = server.run("cat /srv/nfs/export/numbers").split()
        assert writes.keys() <= set(stored)
        assert self.client.run("cat /run/errors") == ""
        return writes

    def _writes(self):
        lines = self.client.run("cat /run/acknowledged").splitlines()
        return {number: float(at) for number, at in map(str.split, lines)}


def _move(site):
    target = "n1" if site.server().name == "n2" else "n2"
    site.server().run(f"clusterctl move nfs {target} --yes --timeout=15m")


def _power_cut(site):
    site.server().power_off()


def _partition(site):
    server = site.server()
    server.cut_off()
    wait_until(
        "fencing", lambda: server.name in site.hypervisor.fenced, timeout=TIMEOUT
    )
    server.reconnect()


def _pause(site):
    """Its watchdog is paused too, so only the fence device may allow the failover."""
    site.server().pause()


def _check_interrupted_replication(site):
    server = site.server()
    site.hypervisor.fenced.clear()
    server.cut_off("tcp dport 7789")
    wait_until(
        "an outdated peer",
        lambda: "ds:UpToDate/Outdated" in server.run("cat /proc/drbd"),
        timeout=TIMEOUT,
        interval=3.0,
    )
    site.await_service()
    assert "disk cannot fail over" in json.dumps(site.status()["problems"])

    server.reconnect()
    site.check("interrupted replication")
    assert site.server() is server
    assert site.hypervisor.fenced == []


def _check_pause_without_fence_device(site):
    server = site.server()
    (other,) = (each for each in site.servers if each is not server)
    other.run("clusterctl resource delete power --yes --wait --timeout=15m")
    assert "no-failover" in {each["kind"] for each in site.status()["problems"]}

    server.pause()
    time.sleep(WATCHDOG_WAIT + 30.0)
    assert "ro:Secondary" in other.run("cat /proc/drbd")

    server.power_off()
    other.run(f"clusterctl node confirm-off {server.name} --yes")
    site.await_service()
    site.assert_nothing_lost(other)


def test_nfs_survives_a_move_a_power_cut_a_partition_and_a_pause(tmp_path):
    package = clusterd_package(tmp_path / "source")
    with virtual_machines(tmp_path, package) as hypervisor:
        site = Site(hypervisor)
        site.form_cluster()
        hooks = {"copy-example": site.copy_example, "serves": site.await_whole}
        follow(section("serve-nfs.md"), site.hosts, hooks)
        site.start_writing()

        for fault in (_move, _power_cut, _partition, _pause):
            former = site.server()
            hypervisor.fenced.clear()
            fault(site)
            time.sleep(5.0)
            site.await_service()
            site.check(fault.__name__)

            assert site.server() is not former
            assert hypervisor.fenced == [former.name] * (fault is not _move)

        _check_interrupted_replication(site)
        _check_pause_without_fence_device(site)
