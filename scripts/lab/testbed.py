"""A running lab cluster with an HTTP client and an address observer."""

import contextlib
import signal
import time
from collections.abc import Iterator, Sequence
from types import FrameType

import yaml

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.power_switch import PowerSwitch
from scripts.lab.progress import Screen
from scripts.lab.topology import VIP, Lab, lab
from scripts.lab.traffic import Traffic

CONTROL_PLANE = ROOT / "examples/control-plane.yaml"
BALANCER = "web"
"""The example's load balancer, and the resource that holds its VIP."""
CUSTOM_AGENT = {"agent": "example:Greeter", "params": {"text": "good morning"}}
STOP_SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
RECOVERY_TIMEOUT = 60.0
"""Seconds allowed for recovery from a fault, and again after it is healed."""


def boot_now() -> float:
    """Return the time on the clock of the client and the observer."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def wall_now() -> float:
    """Return the time on the clock of the cluster history."""
    return time.clock_gettime(time.CLOCK_REALTIME)


class LabTestbed:
    """The lab, cluster, client and observer that faults are injected into."""

    def __init__(self, built: Lab, cluster: Cluster, screen: Screen) -> None:
        """Start the client and the observer on a running cluster."""
        self.lab = built
        self.cluster = cluster
        self.screen = screen
        assert built.client is not None, "a lab that is up has a client"
        self.traffic = Traffic(built.client, VIP, 80)
        self.holders = AddressObserver(VIP)
        self.injected_at = boot_now()
        for node in built.nodes:
            self.watch(node)

    def watch(self, node: Host) -> None:
        """Observe the addresses of a node that has just booted."""
        assert node.pid is not None
        self.holders.watch(node.name, node.pid)

    def stop(self) -> None:
        """Stop the client and the observer."""
        self.traffic.stop()
        self.holders.stop()

    def vip_node(self) -> Host:
        """Return the node that has the VIP; raise LabError if there is none."""
        node = self.cluster.holder(self.cluster.status(), BALANCER)
        if node is None:
            raise LabError("the VIP is not running")
        return node

    def coordinator(self) -> Host:
        """Return the coordinator; raise LabError if there is none."""
        status = self.cluster.status()
        if status is None or status["coordinator"] is None:
            raise LabError("the cluster has no coordinator")
        return self.lab.node(status["coordinator"])

    def move_vip(self, to: Host) -> None:
        """Move the VIP and wait until the cluster has converged."""
        self.screen.doing(f"moving the VIP to {to.name} first")
        options = ("--yes", "--no-wait", "--timeout=25s")  # A benchmark loads the CPU.
        self.cluster.ctl(to, "move", BALANCER, to.name, *options)
        self.cluster.wait(
            f"the VIP on {to.name}",
            lambda: self.is_converged() and self.vip_node() is to,
            RECOVERY_TIMEOUT,
        )

    def is_converged(self) -> bool:
        """Tell whether the cluster has converged and requests succeed."""
        return self.cluster.is_converged(self.cluster.status()) and self._is_served()

    def is_healthy(self) -> bool:
        """Tell whether the cluster's health is OK and requests succeed."""
        return self.cluster.is_healthy(self.cluster.status()) and self._is_served()

    def _is_served(self) -> bool:
        return len(self.holders.now) == 1 and self.traffic.is_served(self.injected_at)


@contextlib.contextmanager
def example_testbed(
    screen: Screen, *, keep: bool, timing: str = ""
) -> Iterator[LabTestbed]:
    """Yield a testbed that runs the example configuration and a custom agent."""
    with bootstrapped_cluster(screen, keep=keep, timing=timing) as cluster:
        screen.doing(f"clusterctl config apply {CONTROL_PLANE.relative_to(ROOT)}")
        cluster.apply(CONTROL_PLANE)
        screen.doing("clusterctl config apply: adding a custom agent")
        _apply_custom_agent(cluster)
        with observed(cluster, screen) as ready:
            yield ready


@contextlib.contextmanager
def bootstrapped_cluster(
    screen: Screen,
    *,
    keep: bool,
    timing: str = "",
    prefix: Sequence[str] = (),
    nodes: int = 3,
) -> Iterator[Cluster]:
    """Yield an empty cluster, and destroy it on exit, error or signal."""
    with _signals_interrupt(), lab(nodes, keep=keep) as built, _uninterrupted_cleanup():
        cluster = Cluster(built)
        cluster.prefix = prefix
        cluster.prepare_services()
        screen.doing("starting clusterd on each node")
        cluster.start_all()
        screen.doing("clusterctl cluster init, token, join: forming the cluster")
        cluster.form(timing=timing)
        yield cluster


@contextlib.contextmanager
def observed(cluster: Cluster, screen: Screen) -> Iterator[LabTestbed]:
    """Yield a testbed for a running cluster, once requests succeed."""
    ready = LabTestbed(cluster.lab, cluster, screen)
    try:
        screen.doing(f"the client requests http://{VIP}/ every 10 ms")
        cluster.wait("successful requests", ready.is_healthy, RECOVERY_TIMEOUT)
        yield ready
    finally:
        ready.stop()


@contextlib.contextmanager
def power_switch(built: LabTestbed, *, is_known: bool) -> Iterator[PowerSwitch]:
    """Yield a power switch; with `is_known`, configure it as a fence device."""
    switch = PowerSwitch(built.cluster)
    switch.on_cut = built.holders.unwatch
    try:
        if is_known:
            document = yaml.safe_load(CONTROL_PLANE.read_text())
            document["cluster"]["properties"] = {"fencing-action": "off"}
            document["resources"]["power"] = switch.device("mains")
            _apply(built.cluster, document, "with-fencing.yaml")
        yield switch
    finally:
        switch.stop()


def _apply_custom_agent(cluster: Cluster) -> None:
    """Add a resource whose agent is a plain shell script of the examples."""
    document = yaml.safe_load(CONTROL_PLANE.read_text())
    document["resources"]["greeting"] = CUSTOM_AGENT
    _apply(cluster, document, "with-custom-agent.yaml")


def _apply(cluster: Cluster, document: object, name: str) -> None:
    file = cluster.lab.directory / name
    file.write_text(yaml.safe_dump(document, sort_keys=False))
    cluster.apply(file)


@contextlib.contextmanager
def _signals_interrupt() -> Iterator[None]:
    """Turn SIGTERM and SIGHUP into KeyboardInterrupt."""
    old = {each: signal.signal(each, _interrupt) for each in STOP_SIGNALS}
    try:
        yield
    finally:
        for number, handler in old.items():
            signal.signal(number, handler)


@contextlib.contextmanager
def _uninterrupted_cleanup() -> Iterator[None]:
    """Ignore signals on exit, so that they cannot interrupt the lab's cleanup."""
    try:
        yield
    finally:
        _ignore_signals()


def _ignore_signals() -> None:
    for each in STOP_SIGNALS:
        # With SIG_IGN, Python reports an error for a signal that is already pending.
        signal.signal(each, lambda *_: None)


def _interrupt(number: int, frame: FrameType | None) -> None:
    del frame
    _ignore_signals()
    raise KeyboardInterrupt(signal.Signals(number).name)
