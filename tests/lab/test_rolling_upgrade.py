"""Fail over under traffic while some processes still run the latest release."""

import contextlib
import json
import shutil
import sqlite3
import time
from signal import SIGHUP

import pytest

import clusterd
from clusterd.api.client import ApiError
from clusterd.raft.entry import EntryKind
from clusterd.state.formats import FORMAT
from clusterd.state.local.builds import stale_processes
from clusterd.wire import raft
from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import DAEMON
from scripts.lab.topology import VIP, lab
from scripts.lab.traffic import Traffic
from tests.compat.log_format import entry_violations, snapshot_violations
from tests.compat.release import LATEST, ROOT, released_tree
from tests.lab import beacon
from tests.lab.installation import MixedCluster
from tests.lab.upgrade_server import PORT, REQUEST_TIMEOUT, SERVER

pytestmark = [pytest.mark.lab, pytest.mark.long]

TIMEOUT = 60.0
CONFIGURATION = """\
defaults: {{stickiness: 100}}
resources:
  vip:
    agent: clusterd:VIP
    params: {{ip: {vip}, prefix: 24, nic: eth0}}
  web:
    agent: clusterd:Process
    params: {{command: /usr/bin/python3 -S /srv/server.py, settle: 50ms}}
  beacon:
    agent: clusterd:Process
    params: {{command: {beacon}, settle: 50ms}}
groups:
  service: {{members: [vip, web, beacon]}}
"""


def _now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Operator:
    """Carries out the steps and checks what clients see during each."""

    def __init__(self, cluster, traffic):
        self.cluster = cluster
        self._traffic = traffic

    def holder(self):
        return self.cluster.holder(self.cluster.status(), "service")

    def coordinator_last(self):
        coordinator = self.cluster.status()["coordinator"]
        return sorted(self.cluster.lab.nodes, key=lambda n: n.name == coordinator)

    def settle(self):
        cluster, since = self.cluster, _now()
        cluster.wait("all nodes agree that all runs", self._is_agreed, TIMEOUT)
        cluster.wait("requests succeed", lambda: self._is_served(since), TIMEOUT)

    def _is_agreed(self):
        """Ask every node: one that was cut off still reports its old state."""
        cluster = self.cluster
        try:
            views = [cluster.status_of(node) for node in cluster.lab.nodes]
        except ApiError:
            return False
        holders = [cluster.holder(each, "service") for each in views]
        return all(map(cluster.is_converged, views)) and all(
            each is holders[0] for each in holders
        )

    def _is_served(self, since):
        return self._traffic.is_served(since, successes=10)

    @contextlib.contextmanager
    def undisturbed(self):
        """Require that no request fails and no service process is restarted."""
        holder, start = self.holder(), _now()
        processes = holder.pids("/srv/(server|beacon).py")
        yield
        self.settle()
        assert [each for each in self._traffic.since(start) if not each.is_ok] == []
        assert holder.pids("/srv/(server|beacon).py") == processes

    def install(self, node, tree):
        """Change the version of one daemon; its guard and runner keep running."""
        cluster = self.cluster
        old_daemon, kept = set(node.pids(DAEMON)), _guard_and_runner(node)
        cluster.ctl(node, "maintenance", "on", "--node", node.name, "--wait")
        cluster.installations[node.name].install(tree)
        node.send_signal(SIGHUP, DAEMON)
        cluster.wait("reload", lambda: not old_daemon & {*node.pids(DAEMON)}, TIMEOUT)
        cluster.ctl(node, "maintenance", "off", "--node", node.name, "--wait")
        assert kept == _guard_and_runner(node)

    def apply(self, node, *names, check=True):
        """Run the rolling command on `node`."""
        words = ("cluster", "upgrade", "apply", "--pause=0s", *names)
        return self.cluster.ctl(node, *words, check=check)

    def move(self, node):
        self.cluster.ctl(node, "move", "service", node.name, "--wait")
        self.settle()
        assert self.holder() is node

    def fail_over(self):
        """Cut the active node off until another one serves, then let it rejoin."""
        cluster, lost = self.cluster, self.holder()
        lost.cut_off()
        since = _now()
        cluster.wait("another node serves", lambda: self._is_served(since), TIMEOUT)
        assert lost.pids("/srv/(server|beacon).py") == []
        lost.reconnect()
        self.settle()
        assert self.holder() is not lost

    def upgrade_status(self, node):
        """Return the exit status, `finalized` and `behind` of `cluster upgrade`."""
        words = ("cluster", "upgrade", "status", "-o", "json")
        done = self.cluster.ctl(node, *words, check=False)
        answer = json.loads(done.stdout)
        return done.returncode, answer["finalized"], answer["behind"]

    def finalize(self, node):
        return self.cluster.ctl(node, "cluster", "upgrade", "finalize", check=False)


def _guard_and_runner(node):
    """Return their PIDs, without the runner's forks, which share its command line."""
    found = (
        node.run(["pgrep", "--oldest", "-f", rf"clusterd\.{name} "], check=False)
        for name in ("guard", "runner")
    )
    return {int(each.stdout) for each in found if each.stdout}


def _format_violations(node, directory):
    """Validate the log on a node's disk against the schema of the release."""
    for file in (node.disk / "lib").glob("log.db*"):  # The daemon locks the original.
        shutil.copy(file, directory)
    with contextlib.closing(sqlite3.connect(directory / "log.db")) as log:
        entries = log.execute("SELECT data FROM entries").fetchall()
        snapshots = log.execute("SELECT data FROM snapshot").fetchall()
    assert entries
    for (row,) in entries:
        entry = raft.entry_from_bytes(row)
        if entry.kind is EntryKind.NORMAL and entry.data:
            yield from entry_violations(entry.data)
    for (row,) in snapshots:
        yield from snapshot_violations(raft.snapshot_from_bytes(row).data)


def _apply(cluster, node, comment):
    file = cluster.lab.directory / "cluster.yaml"
    text = CONFIGURATION.format(vip=VIP, beacon=beacon.command(cluster.lab.client))
    file.write_text(f"# {comment}\n{text}")
    cluster.ctl(node, "config", "apply", str(file), "--yes", "--wait")


@pytest.fixture
def operator():
    """Run the release on three nodes; in the end, check for double activity."""
    tree = released_tree(LATEST)
    with lab() as built, contextlib.ExitStack() as cleanup:
        cluster = MixedCluster(built, tree)
        cleanup.callback(_print_logs, cluster)
        holders, beacons = AddressObserver(VIP), beacon.BeaconObserver(built.client)
        cleanup.callback(holders.stop)
        cleanup.callback(beacons.stop)
        for node in built.nodes:
            beacon.install(node)
            (node.disk / "srv/server.py").write_text(SERVER)
            holders.watch(node.name, node.pid)
        cluster.start_all()
        cluster.form(timing="default")
        _apply(cluster, built.nodes[0], "applied by the release")
        traffic = Traffic(built.client, VIP, PORT, REQUEST_TIMEOUT)
        cleanup.callback(traffic.stop)
        yield Operator(cluster, traffic)
        assert holders.overlap_seconds(0.0) == 0
        assert beacons.sightings.since(0.0)
        assert not beacons.sightings.has_overlap(0.0), beacons.sightings.since(0.0)


def _print_logs(cluster):
    """Print the daemon logs; pytest shows them if the test fails."""
    for node in cluster.lab.nodes:
        print(f"--- {node.name}\n{cluster.log_of(node).read_text()}")  # noqa: T201


def test_failover_works_at_each_stage_of_an_upgrade(operator, tmp_path):
    cluster = operator.cluster
    first, second, last = nodes = operator.coordinator_last()
    operator.move(first)

    # An upgraded holder and a released coordinator.
    with operator.undisturbed():
        operator.install(first, ROOT)
        operator.apply(first, first.name)
        assert operator.upgrade_status(first)[:2] == (10, False)
        assert "E-VERSIONS" in operator.finalize(first).stderr
    operator.fail_over()

    # New daemons write the released format, and the holder has the released guard.
    with operator.undisturbed():
        operator.install(second, ROOT)
        operator.install(last, ROOT)
        _apply(cluster, first, "applied by the new version")
    operator.move(second)
    operator.fail_over()
    assert list(_format_violations(first, tmp_path)) == []

    # The released guard and runner outlast the finalizing.
    operator.move(last)
    with operator.undisturbed():
        assert clusterd.__version__ in operator.finalize(last).stdout
        assert operator.upgrade_status(last) == (10, True, [])
        assert cluster.request("state")["format"] == FORMAT
    operator.fail_over()

    with operator.undisturbed():
        operator.apply(first)
        builds = cluster.request("builds")["nodes"]
        assert [stale_processes(each) for each in builds] == [[] for _ in nodes]
