"""Inject rounds of random faults into a lab cluster and check each round."""

import argparse
import random
import sys
import time

from clusterd.safety.timing import PROFILES
from scripts.lab import privileges
from scripts.lab.demo.trial import SLACK
from scripts.lab.host import LabError
from scripts.lab.power_switch import PowerSwitch
from scripts.lab.probe import REQUEST_TIMEOUT as REQUEST_LIMIT
from scripts.lab.progress import Row, Screen
from scripts.lab.storm.faults import BY_NAME
from scripts.lab.storm.results import Round, outages, wrongly_fenced, wrongly_lost
from scripts.lab.storm.schedule import Injection, draw, on_all_nodes
from scripts.lab.storm.write_checker import WriteChecker
from scripts.lab.testbed import (
    RECOVERY_TIMEOUT,
    LabTestbed,
    boot_now,
    example_testbed,
    power_switch,
    wall_now,
)
from scripts.lab.traffic import outage

HEAD = ("round", "outage", "healed after", "faults", "violations")


def main() -> int:
    """Run the rounds; return 0 only if no invariant was violated."""
    parser = argparse.ArgumentParser(prog="scripts/storm", description=__doc__)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--faults",
        "--blows",
        metavar="A,B",
        help=f"faults to choose from: {', '.join(BY_NAME)}",
    )
    parser.add_argument(
        "--siege",
        type=float,
        metavar="SECONDS",
        help="instead, starve all nodes of CPU for this long",
    )
    parser.add_argument(
        "--timing", choices=PROFILES, default="", help="timing profile of the cluster"
    )
    parser.add_argument(
        "--fencing", action="store_true", help="configure a fence device"
    )
    options = parser.parse_args()
    names = options.faults.split(",") if options.faults else list(BY_NAME)
    if unknown := set(names) - set(BY_NAME):
        parser.error(f"unknown fault: {', '.join(sorted(unknown))}")
    faults = [BY_NAME[each] for each in names]
    privileges.ensure("scripts.lab.storm", sys.argv[1:])
    rounds: list[Round] = []
    rng = random.Random(options.seed)  # noqa: S311
    screen = Screen(HEAD, on_stderr=False)
    with (
        screen,
        example_testbed(screen, keep=False, timing=options.timing) as testbed,
        power_switch(testbed, is_known=options.fencing) as switch,
    ):
        checker = WriteChecker(testbed.cluster)
        try:
            nodes = [each.name for each in testbed.lab.nodes]
            schedule = (
                [on_all_nodes(BY_NAME["cpu-starved"], nodes, options.siege)]
                if options.siege
                else (draw(rng, faults, nodes) for _ in range(options.rounds))
            )
            for number, injections in enumerate(schedule, start=1):
                rounds.append(run_round(testbed, switch, checker, number, injections))
                screen.add(_row(rounds[-1]))
                if rounds[-1].violations:
                    break  # The next round would begin with a broken cluster.
        finally:
            checker.stop()
    for name, count, middle, worst in outages(rounds):
        screen.say(f"{name:16} {count:4}  median {middle:6.2f} s  worst {worst:6.2f} s")
    screen.say(f"acknowledged writes: {checker.acknowledged}")
    if options.fencing:
        screen.say(f"nodes fenced: {len(switch.log)}")
    screen.say(
        "FAILED: invariant violated" if rounds[-1].violations else "no violations"
    )
    return 1 if rounds[-1].violations else 0


def run_round(
    testbed: LabTestbed,
    switch: PowerSwitch,
    checker: WriteChecker,
    number: int,
    injections: tuple[Injection, ...],
) -> Round:
    """Run one fault schedule, wait for convergence, and check the invariants."""
    wall, start = wall_now(), boot_now()
    testbed.injected_at = start
    violations = []
    switched_before = len(switch.log)
    healed = recovered = start
    testbed.screen.doing(f"round {number}: {_names(injections)}")
    try:
        _run_schedule(testbed, switch, injections, start)
        healed = boot_now()
        testbed.cluster.wait(
            "convergence",
            lambda: _is_back(testbed, switch),
            RECOVERY_TIMEOUT,
        )
        recovered = boot_now()
        testbed.cluster.ctl(testbed.lab.nodes[0], "cleanup", "--yes", "--no-wait")
        testbed.cluster.wait(
            "cleanup of the failures",
            lambda: testbed.is_converged() and not _failures(testbed),
            RECOVERY_TIMEOUT,
        )
    except LabError as failure:
        violations.append(str(failure))
    time.sleep(REQUEST_LIMIT + SLACK)  # Wait for the last request's timeout.
    doubles = testbed.holders.overlap_seconds(start)
    if doubles:
        violations.append(f"two holders for {doubles:.3f} s")
    if not violations:  # Otherwise no node may be able to respond.
        violations += [
            f"acknowledged write {name} was lost" for name in checker.audit()
        ]
    fenced = [node for _, _, node in switch.log[switched_before:]]
    innocent = wrongly_fenced(fenced, injections)
    violations += [f"{node} was fenced for no reason" for node in innocent]
    history = testbed.cluster.history(wall)
    lost = wrongly_lost(history, injections, len(testbed.lab.nodes))
    violations += [f"{node} was declared lost for no reason" for node in lost]
    return Round(
        number=number,
        injections=injections,
        outage_s=outage(testbed.traffic.since(start)).seconds,
        healed_s=recovered - healed,
        violations=tuple(violations),
    )


def _is_back(testbed: LabTestbed, switch: PowerSwitch) -> bool:
    """Power on fenced nodes, and tell whether the cluster has converged."""
    for node in testbed.lab.nodes:
        with switch.lock:
            if not node.is_up:
                BY_NAME["power-cut"].heal(testbed, node)
    return testbed.is_converged()


def _failures(testbed: LabTestbed) -> int:
    status = testbed.cluster.status()
    return len(status["failures"]) if status is not None else 0


def _run_schedule(
    testbed: LabTestbed,
    switch: PowerSwitch,
    injections: tuple[Injection, ...],
    start: float,
) -> None:
    """Inject and heal each fault at its scheduled time."""
    begins = [(each.begin, each, each.fault.inject) for each in injections]
    ends = [(each.end, each, each.fault.heal) for each in injections]
    for at, injection, act in sorted([*begins, *ends], key=lambda each: each[0]):
        time.sleep(max(0.0, start + at - boot_now()))
        node = testbed.lab.node(injection.node)
        with switch.lock:
            # A power cut has already ended any other fault of the node.
            if node.is_up or injection.fault.name == "power-cut":
                act(testbed, node)


def _names(injections: tuple[Injection, ...]) -> str:
    return ", ".join(
        f"{each.node} {each.fault.name} {each.begin:.1f}-{each.end:.1f} s"
        for each in injections
    )


def _row(played: Round) -> Row:
    return Row(
        cells=(
            str(played.number),
            f"{played.outage_s:.2f} s",
            f"{played.healed_s:.2f} s",
            _names(played.injections).replace(", ", "\n"),
            "\n".join(played.violations),
        ),
        is_bad=bool(played.violations),
    )


if __name__ == "__main__":
    sys.exit(main())
