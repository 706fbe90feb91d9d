"""Run keepalived in a lab, as the baseline for the outage of a virtual IP."""

import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import ROOT
from scripts.lab.demo.trial import SLACK
from scripts.lab.host import Host, LabError
from scripts.lab.probe import REQUEST_TIMEOUT
from scripts.lab.testbed import RECOVERY_TIMEOUT, boot_now
from scripts.lab.topology import VIP, Lab, lab
from scripts.lab.traffic import Traffic, outage
from scripts.lab.waiting import wait_until

ADVERT_INTERVAL = 0.1
PRIORITIES = (150, 100, 50)
"""Of the three nodes. The successor has keepalived's default priority."""
FROZEN_FOR = 2.0

_CONFIGURATION = """\
global_defs {{
    vrrp_version 3
    vrrp_rt_priority 10
}}
vrrp_instance web {{
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority {priority}
    advert_int {interval}
    virtual_ipaddress {{
        {address}/24
    }}
}}
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The client's outage and the time with two holders, in seconds."""

    fault: str
    outage: float
    two_holders: float


def is_installed() -> bool:
    """Tell whether keepalived can be run."""
    return shutil.which("keepalived") is not None


def measure(power_cuts: int) -> Iterator[Result]:
    """Cut the master's power several times, then freeze its keepalived."""
    with lab() as built:
        assert built.client is not None, "a lab that is up has a client"
        master, successor, _ = built.nodes
        holders = AddressObserver(VIP)
        traffic = Traffic(built.client, VIP, 80)

        def wait_for(*expected: Host) -> None:
            since, names = boot_now(), {each.name for each in expected}
            wait_until(
                f"the address on {', '.join(sorted(names))}",
                lambda: set(holders.now) == names and traffic.is_served(since),
                timeout=RECOVERY_TIMEOUT,
                interval=0.3,
                error=LabError,
            )

        def run(name: str, fault: Callable[[], None]) -> Result:
            wait_for(master)
            time.sleep(1.0)  # A client ignores a second ARP update within a second.
            start = boot_now()
            fault()
            time.sleep(REQUEST_TIMEOUT + SLACK)
            return Result(
                fault=name,
                outage=outage(traffic.since(start)).seconds,
                two_holders=holders.overlap_seconds(start),
            )

        def cut_power() -> None:
            holders.unwatch(master.name)
            master.power_off()
            wait_for(successor)

        def freeze() -> None:
            master.send_signal(signal.SIGSTOP, "^keepalived")
            time.sleep(FROZEN_FOR)

        try:
            for node in built.nodes:
                _start(built, node, holders)
            for _ in range(power_cuts):
                yield run("power-cut-vip", cut_power)
                master.power_on()
                _start(built, master, holders)
            yield run(f"stopped for {FROZEN_FOR:g} s", freeze)
        finally:
            traffic.stop()
            holders.stop()


def _start(built: Lab, node: Host, holders: AddressObserver) -> None:
    """Start the example's API on port 80, and keepalived."""
    assert node.pid is not None
    holders.watch(node.name, node.pid)
    log = built.directory / f"{node.name}.log"
    file = built.directory / f"{node.name}.conf"
    priority = PRIORITIES[built.nodes.index(node)]
    file.write_text(
        _CONFIGURATION.format(priority=priority, interval=ADVERT_INTERVAL, address=VIP)
    )
    server = ROOT / "examples/api/server.py"
    node.spawn([sys.executable, str(server), "--port", "80"], log)
    node.spawn(["keepalived", "--dont-fork", "--log-console", "-f", str(file)], log)
