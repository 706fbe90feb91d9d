"""Compare the scheduler's CPU time and memory with Pacemaker's `crm_simulate`.

Reports CPU seconds and peak memory of whole processes, and CPU seconds of `decide`
alone in a warm process that has already read its CIB.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.bench.loads import Scenario
from tests.bench.process_cost import Cost, cost_of

SIZES = ("3x30", "8x200", "16x1000", "32x3000", "64x5000")
_ROW = "{:>9} {:14} {:>8} {:>7} {:>8} {:>7} {:>8} {:>8} {:>7} {:>6} {:>6}\n"


@dataclass(frozen=True, slots=True)
class Row:
    """Results for one size and scenario; None means not run or not finished."""

    size: str
    scenario: Scenario
    oracle: Cost | None
    simulate: Cost | None
    warm: Cost | None
    """The warm process; its `output` is "SECONDS CHANGE_SECONDS"."""


def main(arguments: list[str]) -> None:
    """Measure and print each row as it finishes."""
    parser = argparse.ArgumentParser(prog="scripts/bench policy", description=__doc__)
    parser.add_argument("--sizes", default=",".join(SIZES), help="NODESxRESOURCES,...")
    parser.add_argument(
        "--limit", type=int, default=300, help="CPU time limit per process, in seconds"
    )
    parser.add_argument(
        "--oracle-up-to", metavar="SIZE", help="largest size for crm_simulate"
    )
    chosen = parser.parse_args(arguments)
    heads = ("crm s", "MB", "ctl s", "MB", "decide", "change", "MB", "ratio", "of")
    _print(_ROW.format("size", "scenario", *heads))
    with tempfile.TemporaryDirectory() as directory:
        for size in chosen.sizes.split(","):
            with_oracle = _within(size, chosen.oracle_up_to)
            for scenario in Scenario:
                path = Path(directory) / "cib.xml"
                _generate(size, scenario, path)
                _report(
                    _measure(
                        size, scenario, path, chosen.limit, with_oracle=with_oracle
                    )
                )
    _print(
        "ratio: decide / crm_simulate; of: change / decide; -: not run or too long\n"
    )


def _within(size: str, last: str | None) -> bool:
    if shutil.which("crm_simulate") is None:
        return False
    return last is None or _product(size) <= _product(last)


def _product(size: str) -> int:
    nodes, _, resources = size.partition("x")
    return int(nodes) * int(resources)


def _generate(size: str, scenario: Scenario, path: Path) -> None:
    """Write the CIB in a subprocess, which returns its memory."""
    nodes, _, resources = size.partition("x")
    module = [sys.executable, "-m", "tests.bench.policy_worker", "make"]
    command = [*module, nodes, resources, scenario.name, str(path)]
    subprocess.run(command, check=True)  # Our own interpreter.


def _measure(
    size: str, scenario: Scenario, path: Path, limit: int, *, with_oracle: bool
) -> Row:
    oracle = ["crm_simulate", "-R", "-x", str(path)]
    ctl = "import sys; from clusterd.cli.main import main; sys.exit(main())"
    ours = [sys.executable, "-c", ctl, "simulate", "--cib", str(path)]
    warm = [sys.executable, "-m", "tests.bench.policy_worker", "decide", str(path)]
    return Row(
        size=size,
        scenario=scenario,
        oracle=cost_of(oracle, limit) if with_oracle else None,
        simulate=cost_of(ours, limit, good=(0, 10)),
        warm=cost_of(warm, limit),
    )


def _report(row: Row) -> None:
    oracle, ours, warm = row.oracle, row.simulate, row.warm
    decide, change = map(float, warm.output.split()) if warm else (None, None)
    cells = (
        _number(oracle.seconds if oracle else None),
        _number(oracle.megabytes if oracle else None, 0),
        _number(ours.seconds if ours else None),
        _number(ours.megabytes if ours else None, 0),
        _number(decide, 3),
        _number(change, 4),
        _number(warm.megabytes if warm else None, 0),
        _number(decide / max(oracle.seconds, 0.01) if decide and oracle else None),
        _number(change / decide if change and decide else None, 3),
    )
    _print(_ROW.format(row.size, row.scenario.value, *cells))


def _number(value: float | None, digits: int = 2) -> str:
    return "-" if value is None else f"{value:.{digits}f}"


def _print(text: str) -> None:
    sys.stdout.write(text)
    sys.stdout.flush()
