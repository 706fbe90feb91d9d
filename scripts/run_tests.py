"""Run the test tiers and summarize what failed or was skipped.

usage: scripts/test [--lab | --all] [--long [--restart]] [PYTEST ARGUMENTS]

  (default)  the fast tier on all cores, then the smoke tier
  --lab      the process, databases and lab tiers; as root, the last beside the others
  --all      the fast and smoke tiers, then those of --lab
  --long     include tests marked long; implies --all unless --lab is given
  --restart  discard the results that --long has recorded for these sources

With --long, results are recorded in .test-results. A run on the same commit with the
same uncommitted changes continues where the last one stopped, and summarizes both.

Other arguments go to pytest. If they select tests (a path, -k, -m, --lf), a single
pytest process runs that selection, whatever its tiers.
"""

import compileall
import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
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
NO_TESTS = 5
"""Exit status of pytest if it ran nothing, as when an earlier run did everything."""
RESULTS = Path(".test-results")
OWN_OPTIONS = ("--lab", "--all", "--restart")
OWN_PID_NAMESPACE = (
    *("unshare", "--pid", "--fork", "--mount-proc", "--kill-child"),
    # As process 1, the shell reaps orphans. It outlives Ctrl-C, as this script does.
    *("sh", "-c", 'trap : INT; "$@"; exit $?', "init"),
)
"""Command prefix. clusterd finds a resource's processes by its name, which tests in
different tiers share, so tiers that overlap must not see each other's processes."""

Results = dict[str, tuple[str, str]]
"""The outcome of each test, and the reason if it was skipped."""


@dataclass(frozen=True, kw_only=True)
class StageResult:
    """The result of one pytest process, including the results that it resumed."""

    name: str
    status: int
    seconds: float
    results: Results
    resumed: int

    def tests(self, outcome: str) -> dict[str, str]:
        """Return the tests with this outcome, each with its reason."""
        return {t: why for t, (found, why) in self.results.items() if found == outcome}


def read_journal(file: Path) -> Results:
    """Return each test's result in a journal of `tests/journal.py`."""
    results: Results = {}
    for line in file.read_text().splitlines() if file.exists() else ():
        with contextlib.suppress(ValueError):  # An empty or partial line.
            test, outcome, reason = json.loads(line)
            if results.get(test, ("",))[0] != "failed":  # xdist repeats a crashed test.
                results[test] = (outcome, reason)
    return results


class Stage:
    """A running pytest process. In the background, its output is held until `wait`."""

    def __init__(
        self,
        name: str,
        arguments: Sequence[str],
        journals: Path | None,
        *,
        is_background: bool = False,
        prefix: Sequence[str] = (),
    ) -> None:
        self._name = name
        self._is_background = is_background
        self._directory = tempfile.TemporaryDirectory()
        self._journal = (journals or Path(self._directory.name)) / f"{name}.jsonl"
        earlier = read_journal(self._journal).values()
        self._resumed = sum(outcome != "skipped" for outcome, _ in earlier)
        self._output = Path(self._directory.name) / "output"
        command = [*prefix, sys.executable, "-m", "pytest", "-rfE"]
        command += [f"--journal={self._journal}", *_pytest_options(name, arguments)]
        self._output.touch()
        self._began = self._output.stat().st_mtime
        if not is_background:
            _print(f"== {name}")
            self._process = subprocess.Popen(command)  # noqa: S603
            return
        with self._output.open("w") as output:
            self._process = subprocess.Popen(  # noqa: S603
                command,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    def interrupt(self) -> None:
        """Pass Ctrl-C on to a background stage, which has no terminal."""
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGINT)

    def wait(self) -> StageResult:
        """Wait until pytest exits, and return what it reported."""
        status = self._process.wait()
        if not self._is_background:  # Otherwise it may have ended long ago.
            self._output.touch()
        ended = self._output.stat().st_mtime
        with self._directory:
            if self._is_background:
                _print(f"== {self._name}\n{self._output.read_text().rstrip()}")
            results = read_journal(self._journal)
        if self._resumed and status in (0, NO_TESTS):
            has_failed = any(outcome == "failed" for outcome, _ in results.values())
            status = TESTS_FAILED if has_failed else 0
        return StageResult(
            name=self._name,
            status=status,
            seconds=ended - self._began,
            results=results,
            resumed=self._resumed,
        )


def main(arguments: Sequence[str]) -> int:
    """Run the requested stages; return the first nonzero exit status of pytest."""
    if {"-h", "--help"} & set(arguments):
        _print(f"{__doc__}")
        return subprocess.call([sys.executable, "-m", "pytest", "--help"])
    # Under PYTHONDONTWRITEBYTECODE, each daemon and command would compile it again.
    compileall.compile_dir("clusterd", quiet=2)
    forwarded = [each for each in arguments if each not in OWN_OPTIONS]
    stops_early = bool({"-x", "--exitfirst"} & set(arguments))
    stages = _stages(arguments)
    journals = _journal_directory(arguments, stages)
    background: dict[str, Stage] = {}

    def interrupt(*_: object) -> None:
        for each in background.values():
            each.interrupt()

    # Ctrl-C reaches pytest too. Outlive it, so that it can tear down its clusters.
    signal.signal(signal.SIGINT, interrupt)
    # Tests with real processes mostly wait, so two tiers fit. The fast tier and long
    # tests need all cores; at a lower priority, their requests would time out.
    overlaps = "lab" in stages and not stops_early and "--long" not in arguments
    prefix = OWN_PID_NAMESPACE if overlaps and _has_pid_namespaces() else ()
    results = []
    for stage in stages:
        # Only here: the smoke tier reads the kernel log, which has the PIDs of the
        # initial namespace, and from there it would see the lab tier's processes.
        if prefix and stage == "process":
            background["lab"] = Stage(
                "lab", forwarded, journals, is_background=True, prefix=prefix
            )
        if stage in background:
            continue
        own = prefix if background else ()
        result = Stage(stage, forwarded, journals, prefix=own).wait()
        results.append(result)
        if result.status not in (0, TESTS_FAILED) or (result.status and stops_early):
            break
    results += [each.wait() for each in background.values()]
    results.sort(key=lambda each: stages.index(each.name))
    _summarize(stages, results)
    if journals is not None:
        _print(f"recorded in {journals}; run again to continue, or add --restart")
    return next((each.status for each in results if each.status), 0)


def _has_pid_namespaces() -> bool:
    try:
        command = [*OWN_PID_NAMESPACE, "true"]
        return subprocess.call(command, stderr=subprocess.DEVNULL) == 0  # noqa: S603
    except OSError:
        return False


def _journal_directory(arguments: Sequence[str], stages: Sequence[str]) -> Path | None:
    """Return where a resumable run records its results; None for any other run."""
    if "--long" not in arguments or SELECTION in stages:
        return None
    try:
        directory = RESULTS / _source_version()
    except (OSError, subprocess.CalledProcessError):
        _print("this is not a Git checkout, so the run cannot be resumed")
        return None
    if "--restart" in arguments:
        shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def _source_version() -> str:
    """Return the commit, with a digest of any uncommitted changes."""

    def git(*words: str) -> bytes:
        return subprocess.check_output(["git", *words])  # noqa: S603, S607

    commit = git("rev-parse", "--short=12", "HEAD").decode().strip()
    changes = git("diff", "--binary", "HEAD")
    for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0"):
        if (file := Path(os.fsdecode(name))).is_file():
            changes += name + file.read_bytes()
    return f"{commit}-{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


def _stages(arguments: Sequence[str]) -> list[str]:
    if any(
        _selects_tests(argument) and previous not in ("--ignore", "--deselect")
        for previous, argument in pairwise(["", *arguments])
    ):
        return [SELECTION]
    if "--lab" in arguments:
        return ["process", "databases", "lab"]
    if "--all" in arguments or "--long" in arguments:
        return ["fast", "smoke", "process", "databases", "lab"]
    return ["fast", "smoke"]


def _selects_tests(argument: str) -> bool:
    if argument.startswith("-"):
        return argument.startswith(SELECTING_OPTIONS)
    path = Path(argument.partition("::")[0]).resolve()
    return path.is_relative_to(Path("tests").resolve())


def _pytest_options(stage: str, arguments: Sequence[str]) -> list[str]:
    if stage == SELECTION:
        return ["--dist=loadgroup", *arguments]
    if stage != "fast":
        # Last, to override the caller's -n: two clusters would disturb each other.
        return [f"--tier={stage}", *arguments, "-n", "0"]
    options = ["--tier=fast", "-n", "logical", "--dist=loadfile", *arguments]
    if "--long" not in arguments:
        # A test that hangs fails after faulthandler_timeout; the others go on.
        options += ["-o", "faulthandler_exit_on_timeout=true"]
    return options


def _summarize(stages: Sequence[str], results: Sequence[StageResult]) -> None:
    _print("\n== summary")
    for each in results:
        status = f", pytest exit status {each.status}" if each.status else ""
        outcomes = ("passed", "failed", "skipped")
        counts = ", ".join(f"{len(each.tests(word))} {word}" for word in outcomes)
        resumed = f" ({each.resumed} from an earlier run)" if each.resumed else ""
        _print(f"{each.name}: {counts} in {each.seconds:.0f} s{resumed}{status}")
    for stage in stages[len(results) :]:
        _print(f"{stage}: not run, because the previous stage stopped early")
    if stages == ["fast", "smoke"]:
        _print("process, databases, lab: not run; use scripts/test --lab")
    # A module that is skipped as a whole appears in every stage; count it once.
    skipped = {t: why for each in results for t, why in each.tests("skipped").items()}
    for reason, count in Counter(skipped.values()).most_common():
        _print(f"skipped {count}: {reason}")
    for each in results:
        for test in each.tests("failed"):
            _print(f"FAILED {test}")


def _print(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
