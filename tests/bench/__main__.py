"""Run a benchmark: `python -m tests.bench [KIND]`."""

import argparse
import sys
import time
from statistics import median

from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.topology import lab
from tests.bench import (
    commits,
    databases,
    executor,
    failover,
    fleet,
    headline,
    heartbeats,
    idle,
    killing,
    loading,
    packaged,
    policy,
    recovery,
    remote_planning,
    status,
    upgrade,
)
from tests.bench.idle import OWN_PARTS, Idle, observe
from tests.bench.load_balancer import command as load_balancer
from tests.bench.network import command as network
from tests.bench.planning import measure
from tests.bench.remotes import command as remotes

BENCHMARKS = {
    each.__name__.rpartition(".")[2]: each
    for each in (
        commits,
        executor,
        failover,
        fleet,
        headline,
        heartbeats,
        idle,
        killing,
        loading,
        recovery,
        remote_planning,
        status,
    )
}
WITH_OPTIONS = {
    "databases": databases,
    "failover": failover,
    "load-balancer": load_balancer,
    "network": network,
    "packaged": packaged,
    "policy": policy,
    "remotes": remotes,
    "upgrade": upgrade,
}
SECONDS = 20.0
CALLS = 20


def main(arguments: list[str]) -> None:
    """Run the selected benchmark, or the default set, and print the results."""
    if arguments and arguments[0] in WITH_OPTIONS:
        WITH_OPTIONS[arguments[0]].main(arguments[1:])
        return
    if other := _selected_benchmark(arguments):
        BENCHMARKS[other].main()
        return
    _print("policy.plan, 100 resources on 3 nodes (median of 5)")
    for what, seconds, actions in measure():
        _print(f"  {what:28} {seconds * 1000:8.1f} ms  {actions:4} actions")
    with lab() as built:
        cluster = Cluster(built)
        cluster.prepare_services()
        for node in built.nodes:
            cluster.start(node)
        cluster.form()
        cluster.apply(ROOT / "examples/control-plane.yaml")
        _print(f"\nidle for {SECONDS:g} s, examples/control-plane.yaml, 3 nodes")
        _report(observe(built.nodes, SECONDS))
        times = [_status_time(cluster) for _ in range(CALLS)]
    _print(
        f"\nclusterctl status: median {median(times) * 1000:.0f} ms, "
        f"slowest {max(times) * 1000:.0f} ms of {CALLS}, nsenter included"
    )


def _selected_benchmark(arguments: list[str]) -> str | None:
    parser = argparse.ArgumentParser(
        prog="scripts/bench",
        description="Without KIND: planning time, idle cost and `status` latency.",
    )
    kinds = parser.add_subparsers(dest="other", metavar="KIND")
    for name, module in BENCHMARKS.items():
        about = module.__doc__ or ""
        kinds.add_parser(name, help=about.partition("\n")[0], description=about)
    kinds.add_parser("databases", help="Measure databases with their real agents.")
    kinds.add_parser("policy", help="Compare the scheduler with `crm_simulate`.")
    kinds.add_parser("load-balancer", help="Measure a declared load balancer.")
    kinds.add_parser("network", help="Compare three products under network faults.")
    kinds.add_parser("packaged", help="Compare the package with the latest release.")
    kinds.add_parser("remotes", help="Measure voters with many remote members.")
    other: str | None = parser.parse_args(arguments).other
    return other


def _status_time(cluster: Cluster) -> float:
    began = time.perf_counter()
    cluster.ctl(cluster.lab.nodes[0], "status")
    return time.perf_counter() - began


def _report(usage: Idle) -> None:
    _print(f"  {'node':5} {'process':9} {'CPU':>8} {'RSS':>10} {'PSS':>10}")
    for cost in sorted(usage.costs, key=lambda each: (each.node, each.part)):
        _print(
            f"  {cost.node:5} {cost.part:9} {cost.cpu:6.2f} % "
            f"{cost.rss:6.1f} MiB {cost.pss:6.1f} MiB"
        )
    for node, rate in usage.traffic.items():
        own = [c for c in usage.costs if c.node == node and c.part in OWN_PARTS]
        _print(
            f"  {node}: clusterd total {sum(c.cpu for c in own):.2f} % CPU, "
            f"{sum(c.rss for c in own):.0f} MiB RSS, "
            f"{sum(c.pss for c in own):.0f} MiB PSS; "
            f"network {rate / 1000:.1f} kB/s, health checks included"
        )


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main(sys.argv[1:])
