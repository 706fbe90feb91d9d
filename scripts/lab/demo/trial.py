"""Inject one demo fault and measure the outage and the recovery."""

import time
from dataclasses import dataclass

from scripts.lab.demo.faults import API, HAPROXY, Fault
from scripts.lab.demo.timeline import Event, key_events
from scripts.lab.host import Host, LabError
from scripts.lab.probe import REQUEST_TIMEOUT as REQUEST_LIMIT
from scripts.lab.testbed import (
    BALANCER,
    RECOVERY_TIMEOUT,
    LabTestbed,
    boot_now,
    wall_now,
)
from scripts.lab.traffic import outage

SLACK = 0.1
"""Seconds that the client may take to report a request's result."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial:
    """The result of one fault. Times are in seconds.

    `outage_s` is the client's outage. `recovered_s` runs from the fault until requests
    succeed and the status agrees; `healed_s` from the repair until convergence. `error`
    says why recovery failed, if it did.
    """

    fault: Fault
    node: str
    was_coordinator: bool
    outage_s: float
    failed_requests: int
    two_holders_s: float
    recovered_s: float
    healed_s: float
    timeline: tuple[Event, ...]
    error: str = ""

    @property
    def recovered(self) -> bool:
        """Tell whether the cluster recovered in time."""
        return not self.error


def run_trial(testbed: LabTestbed, fault: Fault) -> Trial:
    """Inject the fault, wait for recovery, repair it, and wait again."""
    node = fault.choose(testbed)
    was_coordinator = testbed.coordinator() is node
    pids = _processes(node)
    testbed.screen.doing(f"{fault.title}: {node.name}")
    wall = wall_now()
    start = testbed.injected_at = boot_now()
    error = ""
    healing = healed = recovered = start
    try:
        fault.inject(testbed, node)
        testbed.screen.doing(f"{fault.title}: waiting for the cluster")
        testbed.cluster.wait(
            "recovery",
            lambda: _is_recovered(testbed, fault, node, pids),
            RECOVERY_TIMEOUT,
        )
        healing = recovered = boot_now()
        testbed.screen.doing(f"{fault.title}: healing {node.name}")
        fault.heal(testbed, node)
        healing = boot_now()
        # Health may not be OK yet: a flapping link is reported for a while.
        testbed.cluster.wait("convergence", testbed.is_converged, RECOVERY_TIMEOUT)
        healed = boot_now()
    except LabError as failure:
        error = str(failure)
    # The last request can fail as late as its timeout.
    time.sleep(REQUEST_LIMIT + SLACK)
    seen = outage(testbed.traffic.since(start))
    history = testbed.cluster.history(wall)
    return Trial(
        fault=fault,
        node=node.name,
        was_coordinator=was_coordinator,
        outage_s=seen.seconds,
        failed_requests=seen.failed,
        two_holders_s=testbed.holders.overlap_seconds(start),
        recovered_s=recovered - start,
        healed_s=max(0.0, healed - healing),
        timeline=key_events(history, wall, BALANCER),
        error=error,
    )


def _is_recovered(
    testbed: LabTestbed, fault: Fault, node: Host, before: frozenset[int]
) -> bool:
    """Tell whether the cluster has recovered while the fault is still active."""
    if not testbed.traffic.is_served(testbed.injected_at):
        return False
    if not fault.moves:
        after = _processes(node)
        return len(after) >= len(before) and after != before and testbed.is_converged()
    holders = testbed.holders.now
    if len(holders) != 1 or holders[0] == node.name:
        return False
    told_by = testbed.cluster.status(avoid=node if fault.mutes else None)
    output = testbed.cluster.holder(told_by, BALANCER)
    return output is not None and output.name == holders[0]


def _processes(node: Host) -> frozenset[int]:
    return frozenset(node.pids(HAPROXY) + node.pids(API))
