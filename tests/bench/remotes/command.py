"""Measure the voters with many remote members, each of which runs two clones.

`generated`: up to 1,000 members from a load generator. `real`: 50 daemons in
namespaces. The voters run examples/control-plane.yaml, and a client requests the VIP
every 10 ms until the power cuts are over. All share this machine's cores.
"""

import argparse
import sys
import time
from collections.abc import Collection
from itertools import pairwise
from statistics import median

from clusterd.safety.timing import PROFILES, REMOTE
from scripts.lab.cluster import BIN, ROOT
from scripts.lab.demo.faults import BY_NAME
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import Host, LabError
from scripts.lab.testbed import wall_now
from tests.bench.idle import OWN_PARTS, observe
from tests.bench.remotes import generator
from tests.bench.remotes.fleet_lab import (
    TIMEOUT,
    FleetLab,
    fleet_lab,
    say,
    timed_prefix,
)

POWER_CUTS = ("power-cut-vip", "power-cut-coordinator")
VANISHING_SHARE = 10
"""One in this many members loses power at the end."""
MEMBERS_PER_PROCESS = 225
"""One event loop with several hundred more misses its connection timeouts."""
STARTED_TOGETHER = 5
REAL_IDLE_SECONDS = 30.0
"""One monitor interval."""
_RUN_GENERATOR = (
    f"import runpy, sys; sys.path.append({str(ROOT)!r});"
    f" runpy.run_module({generator.__name__!r}, run_name='__main__')"
)
"""The checkout comes last, because the members must run the voters' installed build."""


def main(arguments: list[str]) -> None:
    """Run the selected part and print the figures. Raises LabError."""
    parser = argparse.ArgumentParser(prog="scripts/bench remotes", description=__doc__)
    parser.add_argument(
        "--voters",
        type=int,
        choices=(1, 3),
        default=3,
        help="1 leaves out the power cuts and needs a third of the CPU time",
    )
    parser.add_argument(
        "--timing",
        choices=PROFILES,
        default="default",
        help="with a faster one, many generated members delay the voters too long",
    )
    parts = parser.add_subparsers(dest="part", required=True)
    generated = parts.add_parser("generated", help="Use the load generator.")
    generated.add_argument("--sizes", type=int, nargs="+", default=[250, 500, 1000])
    generated.add_argument("-n", type=int, default=3, help="power cuts of each kind")
    restart = parts.add_parser(
        "restart",
        help="Restart all voters, with the build in $CLUSTERD_LAB_BIN and this one.",
    )
    restart.add_argument("--size", type=int, default=650)
    restart.add_argument("-n", type=int, default=3, help="restarts with each build")
    real = parts.add_parser("real", help="Run real remote daemons.")
    real.add_argument(
        "--count", type=int, default=50, choices=range(1, 91), metavar="N"
    )
    options = parser.parse_args(arguments)
    with fleet_lab(options.voters, options.timing) as fleet:
        if options.part == "real":
            _real(fleet, options.count)
        elif options.part == "restart":
            _compare_restarts(fleet, options.size, options.n)
        else:
            repeats = options.n if options.voters > 1 else 0
            _generated(fleet, sorted(set(options.sizes)), repeats)


def _generated(fleet: FleetLab, sizes: list[int], repeats: int) -> None:
    lab = fleet.testbed.lab
    say("no remote members")
    fleet.report_idle_voters()
    fleet.report_status_time()
    alone = _power_cuts(fleet, repeats, {})
    fleet.add_clones()
    staying, vanishing = lab.add_host("g1"), lab.add_host("g2")
    gone = min(sizes[-1] // VANISHING_SHARE, sizes[0])
    for before, size in pairwise([0, *sizes]):
        say(f"{size} remote members")
        began = wall_now()
        _generate(fleet, vanishing, range(before, gone))
        _generate(fleet, staying, range(max(before, gone), size))
        fleet.wait_for_instances(size)
        say(
            f"  {size - before} joined and run their clones after"
            f" {wall_now() - began:.0f} s; {fleet.voter_losses(began)} voters lost;"
            f" {fleet.worst_stall(began)}"
        )
        fleet.report_idle_voters()
        fleet.report_status_time()
    _power_cuts(fleet, repeats, alone)
    fleet.testbed.stop()  # The remaining steps need the CPU time of its client.
    _upgrade(fleet)
    names: set[str] = {generator.member_name(each) for each in range(gone)}
    _vanish(fleet, vanishing, names)
    _restart_voters(fleet, names)


def _generate(fleet: FleetLab, host: Host, numbers: range) -> None:
    for start in range(0, len(numbers), MEMBERS_PER_PROCESS):
        some = numbers[start : start + MEMBERS_PER_PROCESS]
        arguments = (fleet.token(len(some)), str(some[0]), str(len(some)))
        command = [str(BIN / "python"), "-P", "-c", _RUN_GENERATOR, *arguments]
        host.spawn(command, fleet.testbed.cluster.log_of(host))


def _power_cuts(
    fleet: FleetLab, repeats: int, alone: dict[str, float]
) -> dict[str, float]:
    """Print and return the median outages; `alone` has those without remote members."""
    medians = {}
    for name in POWER_CUTS if repeats else ():
        began, trials = wall_now(), []
        for _ in range(repeats):
            trials.append(run_trial(fleet.testbed, BY_NAME[name]))
            if not trials[-1].recovered:
                raise LabError(f"{name}: {trials[-1].error}")
            fleet.wait(
                "heartbeats from every member on every voter",
                lambda _: _hears_all(fleet),
            )
        outages = [each.outage_s for each in trials]
        medians[name] = median(outages)
        ratio = (
            f", {medians[name] / alone[name]:.2f} times that without" if alone else ""
        )
        say(
            f"  {name}: outage {medians[name]:.2f} s"
            f" [{min(outages):.2f}..{max(outages):.2f}]{ratio};"
            f" two holders for {sum(each.two_holders_s for each in trials):.3f} s;"
            f" {_false_losses(fleet, began, set())}; {fleet.voter_losses(began)} voters"
            f" lost; {fleet.worst_stall(began)}"
        )
    return medians


def _compare_restarts(fleet: FleetLab, size: int, repeats: int) -> None:
    fleet.testbed.stop()
    fleet.add_clones()
    _generate(fleet, fleet.testbed.lab.add_host("g1"), range(size))
    for python in (str(BIN / "python"), sys.executable) * repeats:
        fleet.wait_for_instances(size)
        say(f"{size} remote members, voters on {python}")
        fleet.testbed.cluster.prefix = timed_prefix(python)
        _restart_voters(fleet, set())


def _restart_voters(fleet: FleetLab, gone: set[str]) -> None:
    """Kill the daemons of all voters, and start them again at once."""
    cluster, began = fleet.testbed.cluster, wall_now()
    cluster.kill_and_restart(cluster.lab.nodes)
    time.sleep(2 * REMOTE.lease)
    fleet.wait("heartbeats from every member", lambda _: _hears_all(fleet, gone))
    say(
        f"  all voters restart:"
        f" {_false_losses(fleet, began, gone)}; {fleet.worst_stall(began)}"
    )


def _upgrade(fleet: FleetLab) -> None:
    cluster = fleet.testbed.cluster
    # Busy cores can make a backend miss its health check, which has 100 ms.
    fleet.wait("a status that allows upgrades", lambda e: e["health"] != "FAILED")
    began = wall_now()
    words = ("cluster", "upgrade", "apply", "--yes", "--pause=0s", "--batch=50")
    done = cluster.ctl(cluster.lab.nodes[0], *words, check=False, timeout=TIMEOUT)
    if done.returncode:
        raise LabError(f"the upgrade failed: {(done.stderr + done.stdout)[-2000:]}")
    say(
        f"  upgrade in batches of 50: {wall_now() - began:.0f} s;"
        f" {_false_losses(fleet, began, set())}; {fleet.worst_stall(began)}"
    )


def _hears_all(fleet: FleetLab, gone: Collection[str] = ()) -> bool:
    cluster = fleet.testbed.cluster
    seen = (cluster.status_of(voter)["nodes"] for voter in cluster.lab.nodes)
    return all(e["reachable"] or e["name"] in gone for nodes in seen for e in nodes)


def _vanish(fleet: FleetLab, host: Host, names: set[str]) -> None:
    began, left = wall_now(), len(fleet.remotes()) - len(names)
    host.power_off()
    fleet.wait(
        "the vanished members offline",
        lambda status: (
            names <= {e["name"] for e in status["nodes"] if e["state"] == "offline"}
        ),
    )
    fleet.wait_for_instances(left)
    last = max(e["since_wall"] for name, e in fleet.remotes().items() if name in names)
    say(
        f"  {len(names)} vanish: all offline after {last - began:.1f} s;"
        f" {_false_losses(fleet, began, names)}, {fleet.voter_losses(began)} voters"
        f" lost; {fleet.worst_stall(began)}"
    )
    fleet.report_status_time()


def _false_losses(fleet: FleetLab, since_wall: float, gone: set[str]) -> str:
    """Count the other members that changed state, and the leases that ended."""
    lost = sum(
        name not in gone
        and (each["state"] != "online" or each["since_wall"] > since_wall)
        for name, each in fleet.remotes().items()
    )
    reports = [
        words
        for log in fleet.testbed.lab.directory.glob("g*.log")
        for line in log.read_text().splitlines()
        if line.startswith((generator.LEASE_EXPIRED, generator.RENEWED_LATE))
        and float((words := line.split())[-1]) > since_wall
    ]
    expired = sum(each[0] == generator.LEASE_EXPIRED for each in reports)
    spare = [float(each[1]) for each in reports if each[0] == generator.RENEWED_LATE]
    least = f"{min(spare):.1f} s" if spare else "over half"
    return f"{lost} false losses, {expired} expired leases, {least} of a lease to spare"


def _real(fleet: FleetLab, count: int) -> None:
    cluster = fleet.testbed.cluster
    cluster.prefix = ()
    fleet.add_clones()
    hosts = [cluster.lab.add_host(f"r{number:02}") for number in range(count)]
    token, began = fleet.token(count), wall_now()
    say(f"{count} remote daemons")
    for first in range(0, count, STARTED_TOGETHER):
        some = hosts[first : first + STARTED_TOGETHER]
        cluster.start_all(some)
        for host in some:
            cluster.ctl(host, "cluster", "join", token)
    fleet.wait_for_instances(count)
    say(f"  started, joined and run their clones after {wall_now() - began:.0f} s")
    began = wall_now()
    costs = [e for e in observe(hosts, REAL_IDLE_SECONDS).costs if e.part in OWN_PARTS]
    for part in (*sorted({each.part for each in costs}), "all"):
        by_host = [
            [e for e in costs if e.node == host.name and part in (e.part, "all")]
            for host in hosts
        ]
        cpu = [sum(each.cpu for each in own) for own in by_host]
        rss = median(sum(each.rss for each in own) for own in by_host)
        pss = median(sum(each.pss for each in own) for own in by_host)
        say(
            f"  idle remote, {part:9} CPU median {median(cpu):.2f} %, highest"
            f" {max(cpu):.2f} %; {rss:.0f} MiB RSS, {pss:.0f} MiB PSS"
        )
    fleet.report_idle_voters()
    fleet.report_status_time()
    say(f"  {_false_losses(fleet, began, set())}")
