"""Recovery from killed processes, full or corrupt disks and cloned nodes.

After each fault the three-node cluster must return to a healthy state, and its
messages must tell the operator what to do.
"""

import shutil
import subprocess
from collections.abc import Iterator
from signal import SIGKILL

import pytest
import yaml

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.testbed import BALANCER, CONTROL_PLANE, boot_now, wall_now
from scripts.lab.topology import VIP, lab

pytestmark = [pytest.mark.lab, pytest.mark.variation]

CANNOT_RUN = 78
TIMEOUT = 30.0
LEASE_MAX = 3.0
"""Seconds after which the kernel has removed an address that is not renewed."""
SLOW_SECONDS = 4
KEPT = {"on-doubt": "keep"}
"""The guard does not stop the resource at lease expiry, so it can be adopted."""
HAPROXY = "haproxy -W"
SLOW = f"""\
#!/bin/sh
# Logs each start and makes it slow.
state=/run/$OCF_RESOURCE_INSTANCE.running
case "$1" in
    start)
        echo "$$" >>/srv/starts
        sleep {SLOW_SECONDS}
        touch "$state"
        ;;
    stop) rm -f "$state" ;;
    monitor) [ -e "$state" ] || exit 7 ;;
    meta-data)
        cat <<END
<?xml version="1.0"?>
<resource-agent name="Slow" version="1"><version>1.1</version>
<longdesc>Slow.</longdesc><shortdesc>Slow.</shortdesc><parameters/>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>
END
        ;;
esac
"""


class Site:
    """The shared cluster, with each node's daemon and an address observer."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.nodes = cluster.lab.nodes
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}
        self.holders = AddressObserver(VIP)
        for node in self.nodes:
            assert node.pid is not None
            self.holders.watch(node.name, node.pid)

    def start(self, node: Host) -> None:
        """Start a daemon and remember it."""
        self.daemons[node.name] = self.cluster.start(node)

    def holder(self) -> Host | None:
        """Return the node that has the VIP."""
        return self.cluster.holder(self.cluster.status(), BALANCER)

    def coordinator(self) -> Host:
        """Return the coordinator."""
        status = self.cluster.status()
        assert status is not None
        assert status["coordinator"] is not None
        return self.cluster.lab.node(status["coordinator"])

    def move_vip(self, to: Host) -> None:
        """Move the VIP with `clusterctl move` and wait until the cluster is healthy."""
        if self.holder() is not to:
            self.cluster.ctl(to, "move", BALANCER, to.name, "--yes", "--no-wait")
        self.wait(f"the VIP on {to.name}", lambda: self.holder() is to)
        self.wait_until_healthy()

    def wait(self, what: str, condition: object) -> None:
        """Wait until `condition` holds."""
        assert callable(condition)
        self.cluster.wait(what, condition, TIMEOUT)

    def is_healthy(self) -> bool:
        """Return whether the cluster reports no problems."""
        return self.cluster.is_healthy(self.cluster.status())

    def cleanup_and_check_health(self) -> bool:
        """Clear past failures, then return whether the cluster is healthy."""
        # Without --wait, its own probes could make every check see a busy cluster.
        self.cluster.ctl(self.nodes[0], "cleanup", "--yes", "--wait=10s", check=False)
        return self.is_healthy()

    def wait_until_healthy(self) -> None:
        """Wait until the cluster reports no problems."""
        try:
            self.wait("a healthy cluster", self.is_healthy)
        except LabError as error:
            raise LabError(
                f"{error}; the last status: {self.cluster.status()}"
            ) from error

    def log(self, node: Host) -> str:
        """Return a node's daemon log."""
        return self.cluster.log_of(node).read_text()

    def event_kinds(self, since: float) -> set[str]:
        """Return the kinds of all history events since `since`."""
        return {each["kind"] for each in self.cluster.history(since)}

    def resource_events(self, since: float, resource: str) -> list[str]:
        """Return the kinds of a resource's history events since `since`."""
        history = self.cluster.history(since)
        return [each["kind"] for each in history if each["resource"] == resource]

    def apply(self, document: object) -> None:
        """Apply a configuration without waiting for the transition."""
        file = self.cluster.lab.directory / "changed.yaml"
        file.write_text(yaml.safe_dump(document, sort_keys=False))
        words = ("config", "apply", str(file), "--yes", "--no-wait")
        self.cluster.ctl(self.nodes[0], *words)

    def restore_configuration(self) -> None:
        """Apply the example configuration again."""
        self.apply(yaml.safe_load(CONTROL_PLANE.read_text()))
        self.wait_until_healthy()


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """Run the example control plane; n3 keeps its data on a small disk."""
    with lab() as built:
        cluster = Cluster(built)
        cluster.prepare_services()
        (cluster.agents / "test").mkdir()
        (cluster.agents / "test/Slow").write_text(SLOW)
        (cluster.agents / "test/Slow").chmod(0o755)
        ready = Site(cluster)
        mount = "mount -t tmpfs -o size=12m tmpfs /var/lib/clusterd"
        built.nodes[2].run(mount.split())
        for node in built.nodes:
            ready.start(node)
        try:
            cluster.form()
            cluster.apply(CONTROL_PLANE)
            yield ready
        finally:
            ready.holders.stop()


@pytest.fixture(autouse=True)
def healthy(site: Site) -> Iterator[None]:
    """Check health before and after the test, and that the VIP never overlapped."""
    site.wait("a healthy cluster before the test", site.is_healthy)
    begun = boot_now()
    yield
    site.wait("a healthy cluster after the test", site.cleanup_and_check_health)
    site.restore_configuration()
    assert site.holders.overlap_seconds(begun) == 0.0


@pytest.mark.parametrize("child", ["planner", "runner", "guard"])
def test_killed_child_process_is_replaced_without_restarting_resources(
    site: Site, child: str
) -> None:
    """Uses the worst case: the coordinator, which also has the VIP."""
    node = site.coordinator()
    site.move_vip(node)
    proxies, since = node.pids(HAPROXY), wall_now()
    before = node.pids(f"clusterd.{child} ")

    node.send_signal(SIGKILL, f"clusterd.{child} ")

    site.wait(
        "a new process",
        lambda: set(node.pids(f"clusterd.{child} ")) - set(before),
    )
    is_healthy = site.is_healthy
    if child == "runner":
        # Resources count as stopped until the new runner has probed them.
        site.wait("the new runner", lambda: "runner-anew" in site.event_kinds(since))
    if child == "guard":
        # Addresses that only the old guard renewed now expire, which is a failure.
        site.wait("lease expiry", lambda: wall_now() > since + LEASE_MAX)
        is_healthy = site.cleanup_and_check_health
    site.wait("a healthy cluster", is_healthy)
    assert node.pids(HAPROXY) == proxies
    assert site.resource_events(since, f"{BALANCER}-haproxy") == []
    if child != "guard":
        assert site.holder() is node
        assert site.resource_events(since, BALANCER) == []


@pytest.mark.parametrize(
    "place", [pytest.param("elsewhere", marks=pytest.mark.long), "on the coordinator"]
)
def test_start_runs_once_if_the_coordinator_is_killed_during_it(
    site: Site, place: str
) -> None:
    coordinator = site.coordinator()
    others = [each for each in site.nodes if each is not coordinator]
    starter = coordinator if place == "on the coordinator" else others[0]
    site.move_vip(others[1])
    starts = starter.disk / "srv/starts"
    starts.unlink(missing_ok=True)
    document = yaml.safe_load(CONTROL_PLANE.read_text())
    document["nodes"] = {each.name: {} for each in site.nodes}
    document["resources"]["slow"] = {"agent": "test:Slow", "meta": KEPT}
    rule = {"resource": "slow", "requires": starter.name}
    document["constraints"] = {"location": [rule]}
    since = wall_now()

    site.apply(document)
    site.wait("a running start", starts.exists)
    site.cluster.kill([coordinator])
    site.wait("another coordinator", lambda: _has_other_coordinator(site, coordinator))
    site.start(coordinator)
    site.wait_until_healthy()

    assert len(starts.read_text().splitlines()) == 1
    assert _location(site, "slow") is starter
    assert "failed" not in site.resource_events(since, "slow")
    if starter is not coordinator:
        assert site.resource_events(since, "slow").count("started") == 1


def _has_other_coordinator(site: Site, former: Host) -> bool:
    status = site.cluster.status(avoid=former)
    return status is not None and status["coordinator"] not in (None, former.name)


@pytest.mark.long
def test_resource_starts_elsewhere_if_its_agent_is_missing_on_one_node(
    site: Site,
) -> None:
    lacking = site.coordinator()
    document = yaml.safe_load(CONTROL_PLANE.read_text())
    document["nodes"] = {each.name: {} for each in site.nodes}
    document["resources"]["rare"] = {"agent": "test:Rare"}
    rule = {"resource": "rare", "prefers": lacking.name, "score": 1000}
    document["constraints"] = {"location": [rule]}
    other_node = next(each for each in site.nodes if each is not lacking)
    mount = ["mount", "-t", "tmpfs", "tmpfs", str(site.cluster.agents / "test")]
    (site.cluster.agents / "test/Rare").symlink_to("Slow")
    lacking.run(mount)

    file = site.cluster.lab.directory / "changed.yaml"
    file.write_text(yaml.safe_dump(document, sort_keys=False))
    site.cluster.ctl(other_node, "config", "apply", str(file), "--yes", "--no-wait")
    site.wait("a start", lambda: _location(site, "rare") not in (None, lacking))
    output = site.cluster.ctl(other_node, "explain", "rare").stdout

    assert lacking.name in output
    assert "agent `ocf:test:Rare` not found" in output
    lacking.run(["umount", str(site.cluster.agents / "test")])


def _location(site: Site, name: str) -> Host | None:
    return site.cluster.holder(site.cluster.status(), name)


def test_full_disk_without_reserve_moves_the_vip_until_there_is_space(
    site: Site,
) -> None:
    """Freeing space is all that recovery needs."""
    first, _, node = site.nodes
    site.move_vip(node)
    since, daemon = wall_now(), site.daemons[node.name]
    fill = "cd /var/lib/clusterd; rm -f reserve/*; cat /dev/zero >>ballast; true"

    def is_waiting() -> bool:
        node.run(["sh", "-c", fill], check=False)
        value = f"{wall_now()}" * 2000
        site.cluster.ctl(first, "node", "attr", "set", "n1", f"a{wall_now()}", value)
        return "n3 is waiting for disk space" in site.log(node)

    site.wait("the wait for space", is_waiting)
    site.wait("the VIP elsewhere", lambda: site.holder() not in (None, node))
    node.path("/var/lib/clusterd/ballast").unlink()

    site.wait_until_healthy()
    assert daemon.poll() is None
    assert "node-released" in {each["kind"] for each in site.cluster.history(since)}


def test_cloned_data_directory_is_rejected_and_the_original_continues(
    site: Site,
) -> None:
    node, copy = site.nodes[1], site.cluster.lab.client
    assert copy is not None
    copied = copy.path("/var/lib/clusterd")
    shutil.copytree(node.path("/var/lib/clusterd"), copied, dirs_exist_ok=True)
    identity = copied / "node.json"
    identity.write_text(identity.read_text().replace(node.address, copy.address))
    since = wall_now()

    duplicate = site.cluster.launch(copy)
    try:
        site.wait("a refusal", lambda: "refused by the peer: " in site.log(copy))
        site.wait_until_healthy()
    finally:
        copy.send_signal(SIGKILL, DAEMON)
        duplicate.wait(TIMEOUT)

    assert (
        "stop one of the two daemons, and join its machine under a different name"
        in site.log(copy)
    )
    event_kinds = {each["kind"] for each in site.cluster.history(since)}
    assert not event_kinds & {"node-lost", "coordinator", "failed"}


@pytest.mark.long
def test_node_with_corrupt_log_rejoins_by_the_steps_in_the_error(site: Site) -> None:
    node, member = site.nodes[1], site.nodes[0]
    site.move_vip(node)
    site.cluster.kill([node])
    log = node.path("/var/lib/clusterd/log.db")
    log.write_bytes(log.read_bytes()[:5000])

    status = site.cluster.launch(node).wait(TIMEOUT)
    site.wait("the VIP elsewhere", lambda: site.holder() not in (None, node))
    output = site.log(node)

    assert status == CANNOT_RUN
    for step in (f"clusterctl node remove {node.name}", "rm -r /var/lib/clusterd"):
        assert step in output
    site.cluster.ctl(member, "node", "remove", node.name, "--yes")
    token = site.cluster.token()
    node.run(["sh", "-c", "rm -r /var/lib/clusterd/*"])
    site.start(node)
    site.cluster.ctl(node, "cluster", "join", token)
    site.wait_until_healthy()
