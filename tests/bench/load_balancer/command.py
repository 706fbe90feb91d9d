"""The command line of `scripts/bench load-balancer`."""

import argparse
import sys

from tests.bench.load_balancer import changes, crash, planned_work, throughput
from tests.lab.balanced_cluster import SCENARIOS


def main(arguments: list[str]) -> None:
    """Run the selected benchmark, and print each result as it becomes known."""
    parser = argparse.ArgumentParser(prog="scripts/bench load-balancer")
    kinds = parser.add_subparsers(dest="kind", required=True)
    for name, times, about in (
        ("planned-work", 20, "Failed requests and the longest delay in planned work."),
        ("throughput", 10, "Requests per second against a hand-written HAProxy."),
        ("crash", 5, "Outage when HAProxy is killed or hangs, beside a power cut."),
        ("change", 20, "Time until all nodes serve a configuration change."),
        ("scale", 5, "100 listeners with 1,000 members."),
    ):
        kind = kinds.add_parser(name, help=about, description=about)
        kind.add_argument(
            "-n", "--times", type=int, default=times, help=f"default: {times}"
        )
    kinds.choices["planned-work"].add_argument(
        "--only", nargs="+", choices=SCENARIOS, default=list(SCENARIOS)
    )
    options = parser.parse_args(arguments)
    if options.times < 1:
        parser.error("--times must be at least 1")
    if options.kind == "planned-work":
        lines = planned_work.measure(options.only, options.times)
    elif options.kind == "throughput":
        lines = throughput.measure(options.times)
    elif options.kind == "crash":
        lines = crash.measure(options.times)
    elif options.kind == "change":
        lines = changes.measure_change(options.times)
    else:
        lines = changes.measure_scale(options.times)
    for line in lines:
        sys.stdout.write(line + "\n")
        sys.stdout.flush()
