"""Measure clusterd, Pacemaker and keepalived under the same network faults."""

import argparse
import shutil
import sys
import tempfile
import time
from pathlib import Path

from clusterd.api.client import ApiError
from tests.bench.network.faults import KINDS, parse_faults
from tests.bench.network.products import PRODUCTS
from tests.bench.network.results import Cell, describe, table
from tests.bench.network.services import SERVICES, can_run, running_service
from tests.bench.network.trial import ERRORS, Trial

CLUSTER_LIFETIME = 1800.0
"""Seconds after which a cluster begins no further run, because the clients' records
keep growing."""


def main(arguments):
    """Run the selected cells and print the table, also after an interruption."""
    planned = plan(arguments)
    results = {cell: [] for cell in planned}
    try:
        for setup in dict.fromkeys((each.product, each.service) for each in planned):
            left = [
                (cell, number)
                for cell, runs in planned.items()
                if (cell.product, cell.service) == setup
                for number in range(runs)
            ]
            while left:
                _run_cluster(left, planned, results)
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        sys.stdout.write(table(results) + "\n")
    if any(len(results[cell]) < runs for cell, runs in planned.items()):
        sys.exit("some runs could not be carried out; see the messages above")


def plan(arguments):
    """Return the number of runs of each cell that the command line selects."""
    parser = _parser()
    options = parser.parse_args(arguments)
    if options.n is not None and options.n < 1:
        parser.error("-n must be at least 1")
    try:
        faults = [each for text in options.faults for each in parse_faults(text)]
    except ValueError as error:
        parser.error(str(error))
    planned = {
        Cell(fault, service, product): options.n or fault.default_runs
        for fault in faults
        for service in options.services or fault.kind.services
        for product in options.products
        if can_run(PRODUCTS[product], service)
    }
    if not planned:
        parser.error("keepalived cannot manage PostgreSQL")
    return planned


def _parser():
    kinds = (
        f"  {name:19} {kind.about}"
        + (f" ({lengths} s)" if (lengths := _lengths(kind)) else "")
        for name, kind in KINDS.items()
    )
    parser = argparse.ArgumentParser(
        "scripts/bench network",
        description=__doc__,
        epilog="\n".join(["faults, with their default lengths:", *kinds]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "-n", type=int, help="runs of each fault (default: 1 to 20, by fault)"
    )
    parser.add_argument("--products", nargs="+", choices=PRODUCTS, default=[*PRODUCTS])
    parser.add_argument(
        "--faults",
        nargs="+",
        metavar="FAULT[:SECONDS]",
        default=[*KINDS],
        help="such as gap:2.5 or loss:60 (default: all)",
    )
    parser.add_argument(
        "--services",
        nargs="+",
        choices=SERVICES,
        help="what the product manages (default: process; for power-cut also address)",
    )
    return parser


def _lengths(kind):
    return ", ".join(f"{each:g}" for each in kind.runs if each is not None)


def _run_cluster(left, planned, results):
    """Take runs from `left` until the cluster is old or unusable."""
    cell, count = left[0][0], len(left)
    product = PRODUCTS[cell.product]()
    directory = Path(tempfile.mkdtemp(prefix="clusterd-network-"))
    _log(f"starting {cell.product} with the service `{cell.service}`")
    end, keeps_logs = time.monotonic() + CLUSTER_LIFETIME, False
    try:
        with running_service(directory, product, cell.service) as service:
            while left and time.monotonic() < end:
                cell, number = left[0]
                trial = Trial(product, service)
                trial.prepare(on_coordinator=2 * number >= planned[cell])
                del left[0]
                run = trial.run(cell.fault.inject)
                results[cell].append(run)
                _log(f"{cell}, run {number + 1}: {describe(run)}")
                # These are the results that someone will want to explain.
                keeps_logs |= run.has_lost_node or run.was_vacant or run.two_holders > 0
                if not run.has_recovered:
                    keeps_logs = True
                    break
    except (*ERRORS, ApiError) as error:
        keeps_logs = True
        _log(f"{cell}: FAILED: {error}")
        if len(left) == count:  # A new cluster that fails would fail again.
            left.clear()
    finally:
        if keeps_logs:
            _log(f"the hosts' journals are in {directory}")
        shutil.rmtree(
            directory / "shared" if keeps_logs else directory, ignore_errors=True
        )


def _log(line):
    sys.stderr.write(line + "\n")
    sys.stderr.flush()
