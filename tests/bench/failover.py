"""Measure the client's outage after each fault, against the takeover wait.

Each of three setups runs on several fresh clusters, because repeated fencing of the
same node is throttled. Finally, all hosts of each cluster lose power.
"""

import sys
from collections import defaultdict
from statistics import median

from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import BOUNDS, FAST, FASTEST, Timing
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import LabError
from scripts.lab.progress import Screen
from scripts.lab.testbed import (
    RECOVERY_TIMEOUT,
    LabTestbed,
    boot_now,
    example_testbed,
    power_switch,
)

CLUSTERS = 5
POWER_CUTS = ("power-cut-vip", "power-cut-coordinator")
OTHER_FAULTS = ("cable-pulled", "black-hole", "clusterd-stopped")


def main() -> None:
    """Measure and print."""
    _measure(FASTEST, POWER_CUTS, fences=False)
    _measure(FAST, POWER_CUTS, fences=True)
    _measure(FAST, POWER_CUTS + OTHER_FAULTS, fences=False)


def _measure(timing: Timing, faults: tuple[str, ...], *, fences: bool) -> None:
    outages: dict[str, list[float]] = defaultdict(list)
    overlap = 0.0
    for _ in range(CLUSTERS):
        with (
            example_testbed(
                Screen((), on_stderr=True), keep=False, timing=timing.name
            ) as built,
            power_switch(built, is_known=fences),
        ):
            for name in faults:
                trial = run_trial(built, BY_NAME[name])
                if not trial.recovered:
                    raise LabError(f"{name}: {trial.error}")
                outages[name].append(trial.outage_s)
            outages["all-off, from power on"].append(_blackout(built))
            overlap += built.holders.overlap_seconds(0.0)
    lines = [
        f"{timing.name}, {'a' if fences else 'no'} fence device: takeover wait"
        f" {takeover_wait(timing, BOUNDS.kernel_filter):.2f} s;"
        f" two holders for {overlap:.3f} s",
        *(
            f"  {name:24} {median(all_):5.2f} s [{min(all_):.2f}..{max(all_):.2f}]"
            for name, all_ in outages.items()
        ),
    ]
    sys.stdout.write("\n".join([*lines, ""]))
    sys.stdout.flush()


def _blackout(built: LabTestbed) -> float:
    """Cut all power; return the seconds from power-on to the first response."""
    for node in built.lab.nodes:
        built.holders.unwatch(node.name)
        node.power_cut()
    began = built.injected_at = boot_now()
    for node in built.lab.nodes:
        node.boot()
        built.watch(node)
        built.cluster.launch(node)
    built.cluster.wait(
        "service", lambda: built.traffic.is_served(began), RECOVERY_TIMEOUT
    )
    return min(each.end for each in built.traffic.since(began) if each.is_ok) - began
