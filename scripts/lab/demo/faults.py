"""The demo's faults, each with its setup, injection and repair."""

from collections.abc import Callable
from dataclasses import dataclass
from signal import Signals

from scripts.lab.cluster import DAEMON
from scripts.lab.host import Host
from scripts.lab.testbed import BALANCER, RECOVERY_TIMEOUT, LabTestbed, boot_now

STOPPED_FOR = 10.0
HAPROXY = "haproxy -W"
API = "/srv/api/server.py"


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """One injected fault or planned operation.

    `choose` prepares the cluster and returns the target node. `moves`: the VIP must
    leave that node. `mutes`: its daemon stops responding. `is_planned`: the load
    balancer delays new connections while its address moves.
    """

    name: str
    title: str
    choose: Callable[[LabTestbed], Host]
    inject: Callable[[LabTestbed, Host], None]
    heal: Callable[[LabTestbed, Host], None]
    moves: bool = True
    mutes: bool = True
    is_planned: bool = False


def _vip_node(testbed: LabTestbed) -> Host:
    return testbed.vip_node()


def _vip_node_not_coordinator(testbed: LabTestbed) -> Host:
    if testbed.vip_node() is testbed.coordinator():
        others = [n for n in testbed.lab.nodes if n is not testbed.coordinator()]
        testbed.move_vip(others[0])
    return testbed.vip_node()


def _vip_node_as_coordinator(testbed: LabTestbed) -> Host:
    if testbed.vip_node() is not testbed.coordinator():
        testbed.move_vip(testbed.coordinator())
    return testbed.vip_node()


def _other_node(testbed: LabTestbed) -> Host:
    return next(n for n in testbed.lab.nodes if n is not testbed.vip_node())


def _kill(pattern: str) -> Callable[[LabTestbed, Host], None]:
    def strike(_: LabTestbed, node: Host) -> None:
        node.send_signal(Signals.SIGKILL, pattern)

    return strike


def _cut_power(testbed: LabTestbed, node: Host) -> None:
    testbed.holders.unwatch(node.name)
    node.power_off()


def _power_on(testbed: LabTestbed, node: Host) -> None:
    node.power_on()
    testbed.watch(node)
    testbed.cluster.start(node)


def _stop_daemon(_: LabTestbed, node: Host) -> None:
    node.send_signal(Signals.SIGSTOP, DAEMON)


def _continue_daemon(testbed: LabTestbed, node: Host) -> None:
    testbed.screen.doing(f"clusterd on {node.name} stays stopped for {STOPPED_FOR:g} s")
    end = testbed.injected_at + STOPPED_FOR
    testbed.cluster.wait("10 s", lambda: boot_now() >= end, RECOVERY_TIMEOUT)
    node.send_signal(Signals.SIGCONT, DAEMON)


def _standby(testbed: LabTestbed, node: Host) -> None:
    testbed.cluster.ctl(node, "standby", node.name, "--yes", "--no-wait")


def _online(testbed: LabTestbed, node: Host) -> None:
    testbed.cluster.ctl(node, "online", node.name, "--yes", "--no-wait")


def _move(testbed: LabTestbed, node: Host) -> None:
    testbed.cluster.ctl(node, "move", BALANCER, "--yes", "--no-wait")


def _clean_up(testbed: LabTestbed, node: Host) -> None:
    # The resource has restarted, but its failure stays in the status until cleanup.
    testbed.cluster.ctl(node, "cleanup", "--yes", "--no-wait")


def _nothing(_: LabTestbed, __: Host) -> None:
    """Do nothing; this fault needs no repair."""


FAULTS = (
    Fault(
        name="haproxy-killed",
        title="HAProxy killed on the VIP's node",
        choose=_vip_node,
        inject=_kill(HAPROXY),
        heal=_clean_up,
        mutes=False,
    ),
    Fault(
        name="api-killed",
        title="one API process killed",
        choose=_other_node,
        inject=_kill(API),
        heal=_clean_up,
        moves=False,
        mutes=False,
    ),
    Fault(
        name="power-cut-vip",
        title="power cut of the VIP's node",
        choose=_vip_node_not_coordinator,
        inject=_cut_power,
        heal=_power_on,
    ),
    Fault(
        name="power-cut-coordinator",
        title="power cut of the coordinator, which has the VIP",
        choose=_vip_node_as_coordinator,
        inject=_cut_power,
        heal=_power_on,
    ),
    Fault(
        name="cable-pulled",
        title="cable of the VIP's node pulled",
        choose=_vip_node,
        inject=lambda _, node: node.pull_cable(),
        heal=lambda _, node: node.plug_cable(),
    ),
    Fault(
        name="black-hole",
        title="all packets of the VIP's node dropped, link stays up",
        choose=_vip_node,
        inject=lambda _, node: node.cut_off(),
        heal=lambda _, node: node.reconnect(),
    ),
    Fault(
        name="clusterd-stopped",
        title=f"clusterd of the VIP's node stopped for {STOPPED_FOR:g} s",
        choose=_vip_node,
        inject=_stop_daemon,
        heal=_continue_daemon,
    ),
    Fault(
        name="standby",
        title="clusterctl standby of the VIP's node",
        choose=_vip_node,
        inject=_standby,
        heal=_online,
        mutes=False,
        is_planned=True,
    ),
    Fault(
        name="move",
        title=f"clusterctl move {BALANCER}",
        choose=_vip_node,
        inject=_move,
        heal=_nothing,
        mutes=False,
        is_planned=True,
    ),
)
"""In the order in which the demo runs them."""

BY_NAME = {each.name: each for each in FAULTS}
