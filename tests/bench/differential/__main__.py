"""Run the differential test: `python -m tests.bench.differential --seeds 0:2000`."""

import argparse
import shutil
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from tests.bench.differential.compare import Outcome, compare
from tests.bench.differential.report import Report
from tests.bench.differential.shrink import smallest

ENOUGH = 0.97
"""The share of inputs that must agree or differ in a known way."""


def main(arguments: list[str] | None = None) -> int:
    """Print the agreement.

    Exit code 0: high enough, 1: too low, 2: nothing compared.
    """
    options = _parser().parse_args(arguments)
    if shutil.which("crm_simulate") is None:
        _note("crm_simulate is not installed: nothing to compare with")
        return 2
    report, began = Report(), time.monotonic()
    files = tuple(sorted(options.cibs.glob("*.xml"))) if options.cibs else ()
    run_seed = partial(compare, rare=options.rare, files=files)
    for outcome in _outcomes(run_seed, options.seeds, options.jobs):
        report.add(outcome)
        _tell(outcome, report, len(options.seeds))
        if options.keep is not None and outcome.unexplained:
            _keep(outcome, options.keep, shrink=options.shrink)
    lines = [*report.lines(), f"in {time.monotonic() - began:.0f} s"]
    sys.stdout.write("\n".join(lines) + "\n")
    if not report.inputs:
        return 2
    return 0 if report.share >= ENOUGH else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="differential", description=__doc__)
    parser.add_argument(
        "--seeds", type=_seeds, default=range(200), metavar="[FIRST:]LAST"
    )
    parser.add_argument("--jobs", type=int, default=1, help="number of processes")
    parser.add_argument("--keep", type=Path, help="directory for unexplained inputs")
    parser.add_argument(
        "--rare", action="store_true", help="also use templates, tags, bundles, ..."
    )
    parser.add_argument(
        "--cibs",
        type=Path,
        metavar="DIR",
        help="mutate the *.xml files in DIR instead of generating CIBs",
    )
    parser.add_argument(
        "--shrink", action="store_true", help="minimize the unexplained inputs"
    )
    return parser


def _seeds(text: str) -> range:
    first, colon, last = text.rpartition(":")
    return range(int(first) if colon else 0, int(last))


def _outcomes(
    run_seed: Callable[[int], Outcome], seeds: Iterable[int], jobs: int
) -> Iterator[Outcome]:
    if jobs < 2:
        yield from map(run_seed, seeds)
        return
    with ProcessPoolExecutor(jobs) as pool:
        yield from pool.map(run_seed, seeds, chunksize=4)


def _tell(outcome: Outcome, report: Report, total: int) -> None:
    if outcome.error:
        _note(f"seed {outcome.seed}: oracle: {outcome.error}")
    elif outcome.unexplained:
        edits = "; ".join(outcome.edits)
        _note(f"seed {outcome.seed}: {', '.join(sorted(outcome.differing))} ({edits})")
    done = report.inputs + report.skipped
    if done % 100 == 0:
        _note(f"{done} of {total}: {100 * report.share:.2f} %")


def _note(text: str) -> None:
    """Report progress, apart from the result."""
    sys.stderr.write(f"{text}\n")


def _keep(outcome: Outcome, directory: Path, *, shrink: bool) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    if shrink:
        outcome = smallest(outcome)
    (directory / f"{outcome.seed}.xml").write_bytes(outcome.cib)
    (directory / f"{outcome.seed}.txt").write_text("\n".join(outcome.lines) + "\n")


if __name__ == "__main__":
    sys.exit(main())
