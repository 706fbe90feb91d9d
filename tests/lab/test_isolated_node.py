"""An isolated node releases resources of third-party agents, or failover waits."""

import time
from collections.abc import Callable, Iterator
from functools import partial
from signal import SIGCONT, SIGSTOP

import pytest

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import DAEMON, Cluster
from scripts.lab.faults import BY_NAME, GUARD, RUNNER
from scripts.lab.host import Host
from scripts.lab.topology import lab
from tests.lab.arp import ArpObserver

pytestmark = pytest.mark.lab

IP = "203.0.113.20"
TIMEOUT = 30.0
CLUSTERD_PROCESSES = f"{DAEMON}|{GUARD}|{RUNNER}"
ADDRESS_AGENT = """\
#!/bin/sh
# Adds an address like a third-party agent that is unaware of leases.
slow() { while [ -e "/srv/slow-$1" ]; do touch /srv/waiting; sleep 0.05; done; }
case "$1" in
    start)
        slow before
        ip address add "$OCF_RESKEY_ip/24" dev eth0 || exit 1
        slow after
        ;;
    stop) ip address del "$OCF_RESKEY_ip/24" dev eth0 2>/dev/null; exit 0 ;;
    monitor) ip address show eth0 | grep -qF " $OCF_RESKEY_ip/" || exit 7 ;;
    meta-data)
        cat <<END
<?xml version="1.0"?>
<resource-agent name="IPaddr2" version="1"><version>1.1</version>
<longdesc>An address.</longdesc><shortdesc>An address.</shortdesc>
<parameters><parameter name="ip" required="1"><longdesc>It.</longdesc>
<shortdesc>It.</shortdesc><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>
END
        ;;
esac
"""
SERVER_AGENT = """\
#!/bin/sh
# Starts its process with a cleared environment, as database agents do.
case "$1" in
    start) env -i setsid sleep 1000003 >/dev/null 2>&1 </dev/null & ;;
    stop) pkill -f "sleep 1000003"; exit 0 ;;
    monitor) pgrep -f "sleep 1000003" >/dev/null || exit 7 ;;
    meta-data)
        cat <<END
<?xml version="1.0"?>
<resource-agent name="Server" version="1"><version>1.1</version>
<longdesc>A server.</longdesc><shortdesc>A server.</shortdesc><parameters/>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>
END
        ;;
esac
"""
HEAL = "rm -f /srv/slow-* /srv/waiting; nft delete table inet storm; true"
CONFIGURATION = f"""\
cluster: {{name: demo}}
resources:
  address: {{agent: "test:IPaddr2", params: {{ip: {IP}}}}}
  server: {{agent: "test:Server"}}
  data:
    agent: clusterd:Filesystem
    params: {{device: tmpfs, directory: /srv/data, fstype: tmpfs}}
"""


@pytest.fixture(scope="module")
def shared() -> Iterator[Cluster]:
    """Run the address, the server and the file system on three nodes."""
    with lab() as built:
        made = Cluster(built)
        (made.agents / "test").mkdir()
        for name, text in (("IPaddr2", ADDRESS_AGENT), ("Server", SERVER_AGENT)):
            agent = made.agents / "test" / name
            agent.write_text(text)
            agent.chmod(0o755)
        for node in built.nodes:
            (node.disk / "srv/data").mkdir()
        made.start_all()
        made.form()
        file = built.directory / "cut-off.yaml"
        file.write_text(CONFIGURATION)
        made.apply(file)
        yield made


@pytest.fixture
def cluster(shared: Cluster) -> Iterator[Cluster]:
    """Provide the converged cluster, and end the test's faults afterwards."""
    shared.wait("all runs", lambda: shared.is_converged(shared.status()), TIMEOUT)
    yield shared
    for node in shared.lab.nodes:
        node.run(["sh", "-c", HEAL])
        node.send_signal(SIGCONT, CLUSTERD_PROCESSES)
        node.reconnect()
    shared.wait("all nodes", lambda: shared.has_all_nodes(shared.status()), TIMEOUT)
    shared.ctl(shared.lab.nodes[0], "cleanup", "--yes", "--wait")


def holder(cluster: Cluster, name: str, besides: Host | None = None) -> Host | None:
    """Return where a resource runs, according to a node other than `besides`."""
    return cluster.holder(cluster.status(avoid=besides), name)


class WatchedAddress:
    """A cluster with observers for its address, in the kernel and by ARP."""

    def __init__(self, cluster: Cluster) -> None:
        assert cluster.lab.client is not None
        self.cluster = cluster
        self.holders = AddressObserver(IP)
        self.arp = ArpObserver(cluster.lab.client, IP)
        for node in cluster.lab.nodes:
            self.watch(node)

    def watch(self, node: Host) -> None:
        """Observe the addresses of a node."""
        assert node.pid is not None
        self.holders.watch(node.name, node.pid)

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        """Wait until `condition` holds."""
        self.cluster.wait(what, lambda: bool(condition()), TIMEOUT)

    def track_responders(self) -> Callable[[], list[str]]:
        """Wait for an ARP reply; return a function that lists new responders."""
        responders = partial(self.arp.sightings.since, time.monotonic())
        self.wait("an ARP reply", responders)
        return responders

    def cut_off(self, node: Host) -> None:
        """Isolate a node until another takes over. It still receives ARP requests."""
        BY_NAME["deaf"].inject(self, node)
        self.wait(
            "the address elsewhere",
            lambda: holder(self.cluster, "address", node) not in (None, node),
        )
        for _ in range(3):  # Two responders need a few requests to alternate.
            self.track_responders()

    def start_blocked(self, blocker: str) -> Host:
        """Move the address to a node whose start hangs on `blocker`; return it."""
        old = holder(self.cluster, "address")
        node = next(each for each in self.cluster.lab.nodes if each is not old)
        (node.disk / "srv" / blocker).touch()
        self.cluster.ctl(node, "move", "address", node.name, "--yes", "--no-wait")
        self.wait("the start", (node.disk / "srv/waiting").exists)
        return node


@pytest.fixture
def watched(cluster: Cluster) -> Iterator[WatchedAddress]:
    """Watch the address."""
    watched = WatchedAddress(cluster)
    yield watched
    watched.arp.stop()
    watched.holders.stop()


def test_guard_removes_third_party_address_at_lease_expiry(
    watched: WatchedAddress,
) -> None:
    node = holder(watched.cluster, "address")
    assert node is not None

    watched.cut_off(node)

    assert watched.holders.overlap_seconds(0.0) == 0.0
    assert len(watched.holders.now) == 1


@pytest.mark.parametrize(
    "is_late",
    [pytest.param(False, marks=pytest.mark.long), True],
    ids=["normal", "late kernel"],
)
def test_kernel_silences_the_address_when_all_clusterd_processes_are_frozen(
    watched: WatchedAddress, *, is_late: bool
) -> None:
    """The packet filter blocks it on time; its lifetime may remove it later.

    `is_late` simulates a late removal, so that only the filter prevents a conflict.
    """
    node, responders = holder(watched.cluster, "address"), watched.track_responders()
    assert node is not None

    node.send_signal(SIGSTOP, CLUSTERD_PROCESSES)
    if is_late:
        node.run(f"ip address replace {IP}/24 dev eth0".split())
    watched.cut_off(node)

    assert len(responders()) == 2, "two nodes answered ARP"
    listed = 2 if is_late else 1
    watched.wait(f"{listed} holders", lambda: len(watched.holders.now) == listed)


@pytest.mark.parametrize(
    "frozen",
    [pytest.param("", marks=pytest.mark.long), CLUSTERD_PROCESSES],
    ids=["awake", "frozen"],
)
def test_address_expires_while_its_start_is_still_running(
    watched: WatchedAddress, frozen: str
) -> None:
    """An agent adds the address first and may take long to announce it."""
    node = watched.start_blocked("slow-after")
    responders = watched.track_responders()

    if frozen:
        node.send_signal(SIGSTOP, frozen)
    watched.cut_off(node)

    assert len(responders()) == 2, "two nodes answered ARP"
    if not frozen:
        assert watched.holders.overlap_seconds(0.0) == 0.0


@pytest.mark.parametrize(
    "frozen",
    [pytest.param(RUNNER, marks=pytest.mark.long), CLUSTERD_PROCESSES],
    ids=["runner", "all"],
)
def test_start_that_resumes_after_failover_does_not_activate_the_address(
    watched: WatchedAddress, frozen: str
) -> None:
    node = watched.start_blocked("slow-before")
    node.send_signal(SIGSTOP, frozen)
    watched.cut_off(node)
    responders = watched.track_responders()

    (node.disk / "srv/slow-before").unlink()
    watched.wait("the agent's exit", lambda: not node.pids("IPaddr2 start"))
    for _ in range(3):
        watched.track_responders()

    assert len(responders()) == 1, "two nodes answered ARP"


def test_unmarked_process_is_killed_before_failover(cluster: Cluster) -> None:
    """With no marker and no cgroup, only its ancestry identifies it."""
    node = holder(cluster, "server")
    assert node is not None
    assert node.pids("sleep 1000003")

    node.cut_off()
    cluster.wait(
        "the server elsewhere",
        lambda: holder(cluster, "server", node) not in (None, node),
        TIMEOUT,
    )

    assert node.pids("sleep 1000003") == []


def test_file_system_does_not_fail_over_until_its_node_returns(
    cluster: Cluster,
) -> None:
    """An unmount cannot be guaranteed in time, so lease expiry is not enough."""
    node = holder(cluster, "data")
    assert node is not None
    other = next(each for each in cluster.lab.nodes if each is not node)
    node.cut_off()
    cluster.wait(
        "data waits",
        lambda: "data is down: it may still be" in cluster.ctl(other, "status").stdout,
        TIMEOUT,
    )
    assert holder(cluster, "data", node) is None

    node.reconnect()

    cluster.wait("all runs", lambda: cluster.is_converged(cluster.status()), TIMEOUT)
