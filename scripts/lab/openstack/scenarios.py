"""Planned work and power cuts on the running cloud, and what its user saw."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass

from scripts.lab.host import Host
from scripts.lab.openstack.cloud import START_TIMEOUT, Cloud
from scripts.lab.openstack.workload import Workload, running_workload

BALANCERS = ("api", "backend")
WARM_UP = 4.0
OUTAGE = 45.0
"""Seconds for which the workload continues after a power cut."""
PLANNED_OPEN_BOOTS = 2
"""Planned work lasts minutes, in which a slow machine would pile up boots."""
ROLLED = (
    "keystones",
    "placement-apis",
    "nova-apis",
    "nova-conductors",
    "nova-schedulers",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """What the user saw. Times are seconds since the fault.

    `boots_work` is when the first instance became active that was requested after the
    fault and after the last lost boot; None if there is none.
    """

    requests: int
    retried: int
    lost: int
    slowest: float
    boots: int
    lost_boots: int
    boots_work: float | None
    errors: tuple[str, ...]
    is_one_interruption: bool
    """Everything that failed was in progress at the same moment."""

    def describe(self) -> str:
        """Return a summary line, followed by one line per error."""
        work = "never" if self.boots_work is None else f"after {self.boots_work:.1f} s"
        summary = (
            f"{self.requests} requests, {self.retried} retried, {self.lost} lost,"
            f" slowest {self.slowest:.1f} s; {self.boots} boots,"
            f" {self.lost_boots} lost, working {work}"
        )
        return "\n    ".join((summary, *self.errors))


def summarize(workload: Workload, fault: float) -> Result:
    """Evaluate a finished workload; `fault` is the monotonic time of the fault."""
    requests, boots = workload.requests, workload.boots
    since = max([fault, *(each.began for each in boots if each.is_lost)])
    active = [each.ended - fault for each in boots if each.began > since]
    failed = [each for each in (*requests, *boots) if each.errors]
    return Result(
        requests=len(requests),
        retried=sum(bool(each.errors) for each in requests),
        lost=sum(each.is_lost for each in requests),
        slowest=max(each.ended - each.began for each in requests),
        boots=len(boots),
        lost_boots=sum(each.is_lost for each in boots),
        boots_work=min(active, default=None),
        errors=tuple(
            f"{each.began - fault:+.1f} to {each.ended - fault:+.1f} s: {error}"
            for each in sorted((*requests, *boots), key=lambda each: each.began)
            for error in each.errors
        ),
        is_one_interruption=all(a.began <= b.ended for a in failed for b in failed),
    )


def observe(
    cloud: Cloud, fault: Callable[[], object], max_open_boots: float = math.inf
) -> Result:
    """Run the workload from shortly before `fault` is called until it returns."""
    with running_workload(cloud, max_open_boots) as workload:
        time.sleep(WARM_UP)
        began = time.monotonic()
        fault()
    return summarize(workload, began)


def database_writer(cloud: Cloud) -> Host:
    """Return the controller whose database the services use."""
    return cloud.lab.node(cloud.query(cloud.controllers[0], "SELECT @@hostname"))


def move_addresses(cloud: Cloud, host: Host) -> None:
    """Put both virtual IPs on one controller."""
    for name in BALANCERS:
        if cloud.holder(cloud.status(), name) is not host:
            cloud.ctl(host, "move", name, host.name, "--yes")
    cloud.await_convergence()


def standby(cloud: Cloud, host: Host) -> Result:
    """Put a node in standby and bring it back."""

    def work() -> None:
        for verb in ("standby", "online"):
            wait = f"--wait={START_TIMEOUT:.0f}s"
            cloud.ctl(host, verb, host.name, "--yes", wait, timeout=2 * START_TIMEOUT)
        cloud.await_convergence()

    return observe(cloud, work, PLANNED_OPEN_BOOTS)


def rolling_restart(cloud: Cloud, clones: tuple[str, ...] = ROLLED) -> Result:
    """Restart clones one after the other, each one node at a time."""

    def work() -> None:
        for clone in clones:
            words = ("resource", "restart", clone, "--rolling", "--yes")
            cloud.ctl(cloud.controllers[0], *words, timeout=START_TIMEOUT)

    return observe(cloud, work, PLANNED_OPEN_BOOTS)


def power_cut(cloud: Cloud, host: Host) -> Result:
    """Cut a host's power; switch it on after the observation."""

    def work() -> None:
        host.power_off()
        time.sleep(OUTAGE)

    result = observe(cloud, work)
    cloud.power_on(host)
    cloud.await_recovery()
    return result


def blackout(cloud: Cloud, while_off: Callable[[], object] = lambda: None) -> float:
    """Cut all controllers' power; return the seconds from power-on to a boot."""
    with running_workload(cloud):  # The databases must have been written to just now.
        time.sleep(WARM_UP)
        for host in cloud.controllers:
            host.cut_off()  # Killing takes long enough for the others to react.
        for host in cloud.controllers:
            host.power_off()
    while_off()
    began = time.monotonic()
    for host in cloud.controllers:
        cloud.power_on(host)
    cloud.eventually("a new instance", lambda: Workload(cloud).boot())
    seconds = time.monotonic() - began
    cloud.await_recovery()
    return seconds


def _standby_of_vip_and_writer(cloud: Cloud) -> Result:
    writer = database_writer(cloud)
    move_addresses(cloud, writer)
    return standby(cloud, writer)


def _cut_compute(cloud: Cloud) -> Result:
    # Nova keeps choosing the same host while it has room.
    host = cloud.api.server(cloud.boot_server())["OS-EXT-SRV-ATTR:host"]
    return power_cut(cloud, cloud.lab.node(host))


def _cut_controller(cloud: Cloud, role: str) -> Result:
    """Give the three controllers different roles, and cut the power of one."""
    writer = database_writer(cloud)
    holder, other = (each for each in cloud.controllers if each is not writer)
    move_addresses(cloud, holder)
    return power_cut(cloud, {"vip": holder, "writer": writer, "other": other}[role])


SCENARIOS: dict[str, Callable[[Cloud], Result]] = {
    "standby": _standby_of_vip_and_writer,
    "rolling-restart": rolling_restart,
    "cut-vip": lambda cloud: _cut_controller(cloud, "vip"),
    "cut-writer": lambda cloud: _cut_controller(cloud, "writer"),
    "cut-other": lambda cloud: _cut_controller(cloud, "other"),
    "cut-compute": _cut_compute,
}
