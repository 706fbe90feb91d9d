"""Measure the client's outage after each fault, against the takeover wait.

Each setup runs on several fresh clusters, because repeated fencing of the same node is
throttled. Finally, all hosts of each cluster lose power. The clusters with `ultrafast`
alternate with labs that run keepalived.
"""

import argparse
import sys
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from statistics import median

from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import BOUNDS, DEFAULT, FAST, FASTEST, ULTRAFAST, Timing
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import Trial, run_trial
from scripts.lab.host import LabError
from scripts.lab.progress import Screen
from scripts.lab.testbed import (
    RECOVERY_TIMEOUT,
    LabTestbed,
    boot_now,
    example_testbed,
    power_switch,
    wall_now,
)
from tests.bench import keepalived

CLUSTERS = 5
POWER_CUTS = ("power-cut-vip", "power-cut-coordinator")
OTHER_FAULTS = ("cable-pulled", "black-hole", "clusterd-stopped")


@dataclass(frozen=True, slots=True)
class Setup:
    """A profile, the faults to inject, and whether there is a fence device."""

    timing: Timing
    faults: tuple[str, ...]
    fences: bool = False


SETUPS = {
    "ultrafast": Setup(ULTRAFAST, (*POWER_CUTS, *POWER_CUTS, "clusterd-stopped")),
    "fastest": Setup(FASTEST, POWER_CUTS),
    "fast-fencing": Setup(FAST, POWER_CUTS, fences=True),
    "fast": Setup(FAST, POWER_CUTS + OTHER_FAULTS),
    "default": Setup(DEFAULT, POWER_CUTS + OTHER_FAULTS),
}


@dataclass(slots=True)
class Results:
    """The outages by fault and the time with two holders, in seconds."""

    outages: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    two_holders: float = 0.0
    false_losses: int = 0


def main(arguments: Sequence[str] = ()) -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="scripts/bench failover", description=__doc__)
    parser.add_argument("-n", type=int, default=CLUSTERS, help="clusters per setup")
    parser.add_argument("--only", nargs="+", choices=SETUPS, default=list(SETUPS))
    options = parser.parse_args(arguments)
    for name in options.only:
        _measure(SETUPS[name], options.n)


def _measure(setup: Setup, clusters: int) -> None:
    timing, ours, theirs = setup.timing, Results(), Results()
    for _ in range(clusters):
        _run_cluster(setup, ours)
        if timing is ULTRAFAST and keepalived.is_installed():
            for each in keepalived.measure(power_cuts=2):
                theirs.outages[each.fault].append(each.outage)
                theirs.two_holders += each.two_holders
    _print(
        f"{timing.name}, {'a' if setup.fences else 'no'} fence device: takeover wait"
        f" {takeover_wait(timing, BOUNDS.kernel_filter):.2f} s;"
        f" {ours.false_losses} healthy nodes lost",
        ours,
    )
    if theirs.outages:
        baseline = median(theirs.outages[POWER_CUTS[0]])
        ratios = (f"{median(ours.outages[each]) / baseline:.2f}" for each in POWER_CUTS)
        _print(
            f"keepalived, adverts every {keepalived.ADVERT_INTERVAL:g} s: the power"
            f" cuts above take {' and '.join(ratios)} times as long",
            theirs,
        )
    elif timing is ULTRAFAST:
        sys.stdout.write("keepalived is not installed: no comparison\n")


def _run_cluster(setup: Setup, results: Results) -> None:
    screen = Screen((), on_stderr=True)
    with (
        example_testbed(screen, keep=False, timing=setup.timing.name) as built,
        power_switch(built, is_known=setup.fences),
    ):
        for name in setup.faults:
            began = wall_now()
            trial = run_trial(built, BY_NAME[name])
            if not trial.recovered:
                raise LabError(f"{name}: {trial.error}")
            results.outages[name].append(trial.outage_s)
            results.false_losses += _false_losses(built, trial, began)
        results.outages["all-off, from power on"].append(_blackout(built))
        results.two_holders += built.holders.overlap_seconds(0.0)


def _false_losses(built: LabTestbed, trial: Trial, since_wall: float) -> int:
    history = built.cluster.history(since_wall)
    return sum(e["kind"] == "node-lost" and e["node"] != trial.node for e in history)


def _print(title: str, results: Results) -> None:
    lines = [
        f"{title}; two holders for {results.two_holders:.3f} s",
        *(
            f"  {name:24} {median(all_):5.2f} s [{min(all_):.2f}..{max(all_):.2f}]"
            for name, all_ in results.outages.items()
        ),
    ]
    sys.stdout.write("\n".join([*lines, ""]))
    sys.stdout.flush()


def _blackout(built: LabTestbed) -> float:
    """Cut all power; return the seconds from power-on to the first response."""
    for node in built.lab.nodes:
        built.holders.unwatch(node.name)
        node.power_off()
    began = built.injected_at = boot_now()
    for node in built.lab.nodes:
        node.power_on()
        built.watch(node)
        built.cluster.launch(node)
    built.cluster.wait(
        "service", lambda: built.traffic.is_served(began), RECOVERY_TIMEOUT
    )
    return min(each.end for each in built.traffic.since(began) if each.is_ok) - began
