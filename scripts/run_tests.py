"""Run the test tiers one after another and summarize what failed or was skipped.

usage: scripts/test [--lab | --all] [--long] [PYTEST ARGUMENTS]

  (default)  the fast tier on all cores, then the smoke tier
  --lab      the remaining process, agent and lab tests, serially
  --all      all three tiers
  --long     include tests marked long; implies --all unless --lab is given

Other arguments go to pytest. If they select tests (a path, -k, -m, --lf), a single
pytest process runs that selection, whatever its tiers.
"""

import json
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

SELECTION = "selection"
SELECTING_OPTIONS = (
    "-k",
    "-m",
    "--lf",
    "--last-failed",
    "--sw",
    "--stepwise",
    "--tier",
)
TESTS_FAILED = 1
"""Exit status of pytest. A higher one means that the run itself broke off."""


@dataclass(frozen=True, kw_only=True)
class StageResult:
    """The result of one pytest process; `skipped` maps test IDs to reasons."""

    name: str
    status: int
    seconds: float
    passed: int = 0
    failed: list[str] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)


def main(arguments: Sequence[str]) -> int:
    """Run the requested stages; return the first nonzero exit status of pytest."""
    if {"-h", "--help"} & set(arguments):
        _print(f"{__doc__}")
        return subprocess.call([sys.executable, "-m", "pytest", "--help"])
    # Ctrl-C reaches pytest too. Outlive it, so that it can tear down its clusters.
    signal.signal(signal.SIGINT, lambda *_: None)
    forwarded = [each for each in arguments if each not in ("--lab", "--all")]
    stops_early = bool({"-x", "--exitfirst"} & set(arguments))
    stages = _stages(arguments)
    results = []
    for stage in stages:
        result = _run(stage, forwarded)
        results.append(result)
        if result.status not in (0, TESTS_FAILED) or (result.status and stops_early):
            break
    _summarize(stages, results)
    return next((each.status for each in results if each.status), 0)


def _stages(arguments: Sequence[str]) -> list[str]:
    if any(
        _selects_tests(argument) and previous not in ("--ignore", "--deselect")
        for previous, argument in pairwise(["", *arguments])
    ):
        return [SELECTION]
    if "--lab" in arguments:
        return ["lab"]
    if "--all" in arguments or "--long" in arguments:
        return ["fast", "smoke", "lab"]
    return ["fast", "smoke"]


def _selects_tests(argument: str) -> bool:
    if argument.startswith("-"):
        return argument.startswith(SELECTING_OPTIONS)
    path = Path(argument.partition("::")[0]).resolve()
    return path.is_relative_to(Path("tests").resolve())


def _run(stage: str, arguments: Sequence[str]) -> StageResult:
    if stage == SELECTION:
        options = ["--dist=loadgroup", *arguments]
    elif stage == "fast":
        options = ["--tier=fast", "-n", "logical", "--dist=loadfile", *arguments]
        if "--long" not in arguments:
            # A test that hangs fails after faulthandler_timeout; the others go on.
            options += ["-o", "faulthandler_exit_on_timeout=true"]
    else:
        # Last, to override the caller's -n: these tests run with nothing beside them.
        options = [f"--tier={stage}", *arguments, "-n", "0"]
    _print(f"== {stage}")
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "outcomes.json"
        command = [sys.executable, "-m", "pytest", "-rfE", f"--outcomes={file}"]
        began = time.monotonic()
        status = subprocess.call([*command, *options])  # noqa: S603
        seconds = time.monotonic() - began
        outcomes = json.loads(file.read_text()) if file.exists() else {}
    return StageResult(name=stage, status=status, seconds=seconds, **outcomes)


def _summarize(stages: Sequence[str], results: Sequence[StageResult]) -> None:
    _print("\n== summary")
    for each in results:
        status = f", pytest exit status {each.status}" if each.status else ""
        _print(
            f"{each.name}: {each.passed} passed, {len(each.failed)} failed, "
            f"{len(each.skipped)} skipped in {each.seconds:.0f} s{status}"
        )
    for stage in stages[len(results) :]:
        _print(f"{stage}: not run, because the previous stage stopped early")
    if stages == ["fast", "smoke"]:
        _print("lab: not run; use scripts/test --lab")
    # A module that is skipped as a whole appears in every stage; count it once.
    skipped = {test: why for each in results for test, why in each.skipped.items()}
    for reason, count in Counter(skipped.values()).most_common():
        _print(f"skipped {count}: {reason}")
    for each in results:
        for test in each.failed:
            _print(f"FAILED {test}")


def _print(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
