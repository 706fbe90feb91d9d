"""Run the test tiers and summarize what failed, was skipped or did not run.

usage: scripts/test [--lab | --all] [--gate | --long [--restart]]
                    [--stage=NAME=COMMAND]... [--before=NAME=COMMAND]...
                    [--idle=NAME=COMMAND]... [PYTEST ARGUMENTS]

  (default)  the quick set: most unit tests, and a cluster with a real failover
  --lab      the process, databases and lab tiers
  --all      all tiers
  --gate     leave out tests marked variation; implies --all unless --lab is given
  --long     include tests marked long; implies --all unless --lab is given
  --restart  discard the results that --long has recorded for these sources
  --stage    also run COMMAND in a lane, as the merge gate does with the demo
  --before   also run COMMAND beside the fast tier; the lanes start after it has ended
  --idle     also run COMMAND beside all stages, at idle priority

The duration and CPU time of each stage, file and test are written to
.test-results/durations.tsv.
The tests' temporary files are kept only if the run fails.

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
import shlex
import shutil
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
from typing import NamedTuple

from scripts.cpu_account import CpuAccount, cpu_account

TIERS = ("fast", "sim", "smoke", "process", "databases", "lab")
QUICK_TIERS = ("fast", "smoke")
"""The tiers of which the default run takes a part; see `QUICK` in tests/tiers.py."""
SELECTION = "selection"
COLLECT = "collect"
PARALLEL = "parallel"
"""The stage of the tests that run on all cores, before any cluster has a lease."""
UNTIMED = "untimed"
"""The stage of the tests without a real timeout. They use the others' idle CPU time."""
LIGHT = "light"
"""The stage of the tests that mostly wait. It runs beside the lanes."""
HOWTO = "howto"
"""The stage of the lab tests of manual pages. It evens out the two lanes."""
LANES = 2
"""Tests with real processes mostly wait, so one cluster per core fits."""
SELECTING_OPTIONS = (
    "-k",
    "-m",
    "--lf",
    "--last-failed",
    "--sw",
    "--stepwise",
    "--tier",
    "--collect-only",
)
TESTS_FAILED = 1
"""Exit status of pytest. A higher one means that the run itself broke off."""
INTERRUPTED = 2
NO_TESTS = 5
"""Exit status of pytest if it ran nothing, as when an earlier run did everything."""
RESULTS = Path(".test-results")
DURATIONS = RESULTS / "durations.tsv"
STARTUP = Path("tests/startup/sitecustomize.py")
OWN_OPTIONS = ("--lab", "--all", "--restart")
STAGE_OPTION = "--stage="
BEFORE_OPTION = "--before="
IDLE_OPTION = "--idle="
OWN_PID_NAMESPACE = (
    *("unshare", "--pid", "--fork", "--mount-proc", "--kill-child"),
    # As process 1, the shell reaps orphans. It outlives Ctrl-C, as this script does.
    *("sh", "-c", 'trap : INT; "$@"; exit $?', "init"),
)
"""Command prefix. clusterd finds a resource's processes by its name, which tests in
different tiers share, so tiers that overlap must not see each other's processes."""
IDLE_PRIORITY = (
    "sh",
    "-c",
    '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"',
    "idle",
)
"""Command prefix for a new session. With autogroups, the kernel divides CPU time
between sessions first; see sched(7)."""
PROGRESS_SECONDS = 15.0
_NOT_RUN_LISTED = 10


class JournalEntry(NamedTuple):
    """One line of a journal. The times include the test's fixtures."""

    outcome: str
    reason: str = ""
    """Why the test was skipped."""
    seconds: float = 0.0
    cpu_seconds: float = 0.0


def read_journal(file: Path) -> dict[str, JournalEntry]:
    """Return each test's result in a journal of `tests/journal.py`."""
    results: dict[str, JournalEntry] = {}
    for line in file.read_text().splitlines() if file.exists() else ():
        with contextlib.suppress(ValueError):  # An empty or partial line.
            test, *values = json.loads(line)
            # xdist repeats a crashed test.
            if test not in results or results[test].outcome != "failed":
                results[test] = JournalEntry(*values)
    return results


@dataclass(kw_only=True, eq=False)
class Stage:
    """One pytest process or other command, and its results."""

    name: str
    command: Sequence[str]
    journal: Path | None = None
    expected: Sequence[str] = ()
    """The tests that the stage must report."""
    status: int | None = None
    """The exit status; None until the stage has ended."""
    began: float = 0.0
    seconds: float = 0.0
    cpu_seconds: float | None = None
    """Of all processes that the stage has started; None if that is unknown."""
    resumed: int = 0
    results: dict[str, JournalEntry] = field(default_factory=dict)
    _account: CpuAccount | None = field(default=None, init=False)
    _cleanup: contextlib.ExitStack = field(
        default_factory=contextlib.ExitStack, init=False
    )

    def load_results(self) -> None:
        """Read the journal. An expected test that it lacks is `not run`."""
        self.results = dict.fromkeys(self.expected, JournalEntry("not run"))
        if self.journal is not None:
            self.results |= read_journal(self.journal)

    def tests(self, outcome: str) -> dict[str, str]:
        """Return the tests with this outcome, each with its reason."""
        return {t: e.reason for t, e in self.results.items() if e.outcome == outcome}

    def times_by_file(self) -> dict[str, tuple[float, float]]:
        """Return the seconds and the CPU seconds of each file's tests."""
        times: dict[str, tuple[float, float]] = {}
        for test, entry in self.results.items():
            file = test.partition("::")[0]
            seconds, cpu_seconds = times.get(file, (0.0, 0.0))
            times[file] = (seconds + entry.seconds, cpu_seconds + entry.cpu_seconds)
        return times

    def progress(self) -> str:
        """Say how far the running stage is."""
        if not self.expected:
            return f"{self.name} for {time.monotonic() - self.began:.0f} s"
        self.load_results()
        total, failed = len(self.results), len(self.tests("failed"))
        text = f"{self.name} {total - len(self.tests('not run'))}/{total}"
        return f"{text} ({failed} failed)" if failed else text

    def begin(self) -> Sequence[str]:
        """Record the start; return the command prefix that counts the CPU time."""
        self.load_results()
        self.resumed = len(self.tests("passed")) + len(self.tests("failed"))
        self.began = time.monotonic()
        self._account = self._cleanup.enter_context(cpu_account())
        return self._account.command_prefix() if self._account else ()

    def end(self, status: int) -> None:
        """Record the end. The stage fails unless all its tests have run."""
        self.seconds = time.monotonic() - self.began
        self.cpu_seconds = self._account.seconds() if self._account else None
        self._cleanup.close()
        self.load_results()
        if status == 0 or (self.resumed and status == NO_TESTS):
            is_whole = not self.tests("failed") and not self.tests("not run")
            status = 0 if is_whole else TESTS_FAILED
        self.status = status


class Scheduler:
    """Runs stages until Ctrl-C or, with `stops_early`, until the first failure."""

    def __init__(self, scratch: Path, *, stops_early: bool) -> None:
        self.is_stopped = False
        self._scratch = scratch
        self._stops_early = stops_early
        self._background: dict[subprocess.Popen[bytes], Stage] = {}

    def interrupt(self, *_: object) -> None:
        """Start nothing more; pass Ctrl-C on to the stages that have no terminal."""
        self.is_stopped = True
        for process in self._background:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)

    def run_in_turn(self, stages: Sequence[Stage]) -> None:
        """Run one stage after the other, on the terminal."""
        for stage in stages:
            if self.is_stopped:
                return
            _print(f"== {stage.name}")
            counted = stage.begin()
            stage.end(subprocess.call([*counted, *stage.command]))  # noqa: S603
            if stage.status == INTERRUPTED or (stage.status and self._stops_early):
                self.is_stopped = True

    def run_in_lanes(self, stages: Sequence[Stage]) -> None:
        """Give each free lane the next stage, and wait for all background stages."""
        for stage in stages:
            self.wait_for(stages, leaving=LANES - 1)
            self.start(stage)
        self.wait_for([*self._background.values()])

    def wait_for(self, stages: Sequence[Stage], leaving: int = 0) -> None:
        """Wait until at most `leaving` of these stages run in the background."""
        reported = time.monotonic()
        while sum(each in stages for each in self._background.values()) > leaving:
            time.sleep(0.1)
            if time.monotonic() - reported >= PROGRESS_SECONDS:
                reported = time.monotonic()
                running = (each.progress() for each in self._background.values())
                _print(f"running: {', '.join(running)}")
            for process in [e for e in self._background if e.poll() is not None]:
                stage = self._background.pop(process)
                stage.end(process.returncode)
                output = self._output(stage).read_text(errors="replace")
                _print(f"== {stage.name}\n{output.rstrip()}")

    def _output(self, stage: Stage) -> Path:
        return self._scratch / f"{stage.name}.log"

    def start(self, stage: Stage, prefix: Sequence[str] = OWN_PID_NAMESPACE) -> None:
        """Start a stage in the background; `wait_for` collects its result."""
        if self.is_stopped:
            return
        _print(f"== {stage.name} has started; output in {self._output(stage)}")
        counted = stage.begin()
        with self._output(stage).open("w") as output:
            process = subprocess.Popen(  # noqa: S603
                [*counted, *prefix, *stage.command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self._background[process] = stage


def main(arguments: Sequence[str]) -> int:
    """Run the requested stages; return the first nonzero exit status."""
    if {"-h", "--help"} & set(arguments):
        _print(f"{__doc__}")
        return subprocess.call([sys.executable, "-m", "pytest", "--help"])
    # Otherwise each pytest process compiles the tests and rewrites their assertions.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    # A daemon that compiles its modules starts too slowly for some tests.
    compileall.compile_dir("clusterd", quiet=2)
    if STARTUP.exists():
        _cache_dataclass_methods()
    tiers = _tiers(arguments)
    journals = _journal_directory(arguments, tiers)
    files = Path(tempfile.mkdtemp(prefix="pytest-"))  # Short enough for Unix sockets.
    with tempfile.TemporaryDirectory(prefix="clusterd-tests-") as scratch:
        stages = _run(arguments, tiers, Path(scratch), journals or Path(scratch), files)
    _write_durations(stages)
    _summarize(tiers, stages)
    if journals is not None:
        _print(f"recorded in {journals}; run again to continue, or add --restart")
    statuses = [each.status for each in stages if each.status != 0]
    if statuses and any(files.iterdir()):
        _print(f"the tests' temporary files: {files}")
    else:
        shutil.rmtree(files, ignore_errors=True)
    return next(filter(None, statuses), INTERRUPTED if statuses else 0)


def _cache_dataclass_methods() -> None:
    """Write the cache of `STARTUP`, and have the stages' daemons use it."""
    subprocess.run([sys.executable, "-m", "tests.startup.sitecustomize"], check=False)
    paths = (os.environ.get("PYTHONPATH"), str(STARTUP.parent.resolve()))
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))


def _run(
    arguments: Sequence[str],
    tiers: Sequence[str],
    scratch: Path,
    journals: Path,
    files: Path,
) -> list[Stage]:
    """Collect the tests once, divide them into stages, and run those."""
    forwarded = [
        each
        for each in arguments
        if each not in OWN_OPTIONS
        and not each.startswith((STAGE_OPTION, BEFORE_OPTION, IDLE_OPTION))
    ]
    before = _command_stages(arguments, BEFORE_OPTION)
    idle = _command_stages(arguments, IDLE_OPTION)
    commands = _command_stages(arguments, STAGE_OPTION)
    stops_early = bool({"-x", "--exitfirst"} & set(arguments))
    scheduler = Scheduler(scratch, stops_early=stops_early)
    # Ctrl-C reaches pytest too. Outlive it, so that it can tear down its clusters.
    signal.signal(signal.SIGINT, scheduler.interrupt)
    if not tiers:
        selection = _pytest_stage(SELECTION, forwarded, scratch, files)
        stages = [*before, selection, *idle, *commands]
        scheduler.run_in_turn(stages)
        return stages

    file = scratch / "inventory.json"
    forwarded += [f"--inventory={file}", *(f"--tier={each}" for each in tiers)]
    if tiers == QUICK_TIERS:
        forwarded.append("--quick")
    is_serial = stops_early or "--long" in arguments or not _has_pid_namespaces()
    if not is_serial:  # The collection uses only one core.
        for stage in before:
            scheduler.start(stage)
        for stage in idle:
            scheduler.start(stage, IDLE_PRIORITY)
    collect = _pytest_stage(COLLECT, forwarded, scratch, files)
    scheduler.run_in_turn([collect])
    inventory = json.loads(file.read_text()) if file.exists() else {}

    def planned(*names: str) -> list[Stage]:
        return [
            _pytest_stage(name, forwarded, journals, files, inventory[name])
            for name in names
            if name in inventory
        ]

    parallel, untimed, light = planned(PARALLEL), planned(UNTIMED), planned(LIGHT)
    idle += untimed
    if is_serial:
        others = [*planned("smoke", "process", "databases", "lab", HOWTO), *commands]
        scheduler.run_in_turn([*before, *parallel, *idle, *light, *others])
    else:
        # The longest first, so that the short ones even out the lanes.
        longest = planned("lab", "process", "databases", HOWTO)
        others = [*longest, *commands, *planned("smoke")]
        for stage in untimed:
            scheduler.start(stage, IDLE_PRIORITY)
        scheduler.run_in_turn(parallel)
        scheduler.wait_for(before)
        for stage in light:
            scheduler.start(stage)
        scheduler.run_in_lanes(others)
    stages = [*before, *parallel, *idle, *light, *others]
    for stage in stages:
        stage.load_results()  # Also of those that were not started.
    return [collect, *stages]


def _command_stages(arguments: Sequence[str], option: str) -> list[Stage]:
    return [
        Stage(name=name, command=shlex.split(command))
        for each in arguments
        if each.startswith(option)
        for name, _, command in [each.removeprefix(option).partition("=")]
    ]


def _has_pid_namespaces() -> bool:
    try:
        command = [*OWN_PID_NAMESPACE, "true"]
        return subprocess.call(command, stderr=subprocess.DEVNULL) == 0  # noqa: S603
    except OSError:
        return False


def _journal_directory(arguments: Sequence[str], tiers: Sequence[str]) -> Path | None:
    """Return where a resumable run records its results; None for any other run."""
    if "--long" not in arguments or not tiers:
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


def _tiers(arguments: Sequence[str]) -> Sequence[str]:
    """Return the requested tiers; none if the arguments select tests themselves."""
    if any(
        _selects_tests(argument) and previous not in ("--ignore", "--deselect")
        for previous, argument in pairwise(["", *arguments])
    ):
        return ()
    if "--lab" in arguments:
        return ("process", "databases", "lab")
    if {"--all", "--gate", "--long"} & set(arguments):
        return TIERS
    return QUICK_TIERS


def _selects_tests(argument: str) -> bool:
    if argument.startswith("-"):
        return argument.startswith(SELECTING_OPTIONS)
    path = Path(argument.partition("::")[0]).resolve()
    return path.is_relative_to(Path("tests").resolve())


def _pytest_stage(
    name: str,
    arguments: Sequence[str],
    journals: Path,
    files: Path,
    expected: Sequence[str] = (),
) -> Stage:
    journal = journals / f"{name}.jsonl"
    command = [sys.executable, "-m", "pytest", "-rfE", f"--journal={journal}"]
    # Without --basetemp, pytest deletes the files of earlier runs when it exits. Two
    # stages that do so at the same time get a warning, and warnings are errors.
    command += [f"--basetemp={files / name}", *_pytest_options(name, arguments)]
    return Stage(name=name, command=command, journal=journal, expected=expected)


def _pytest_options(stage: str, arguments: Sequence[str]) -> list[str]:
    if stage == SELECTION:
        return ["--dist=loadgroup", *arguments]
    if stage == COLLECT:
        return ["-q", *arguments, "-n", "0"]
    options = [f"--inventory-stage={stage}", *arguments]
    if stage not in (PARALLEL, UNTIMED):
        # Last, to override the caller's -n: two clusters would disturb each other.
        return [*options, "-n", "0"]
    options = ["-n", "logical", "--dist=loadfile", *options]
    if stage == UNTIMED:
        # Keep the simulations first. At idle priority, a test can wait for minutes.
        options += ["--no-loadscope-reorder", "-o", "faulthandler_timeout=1800"]
    if "--long" not in arguments:
        # A test that hangs fails after faulthandler_timeout; the others go on.
        options += ["-o", "faulthandler_exit_on_timeout=true"]
    return options


def _write_durations(stages: Sequence[Stage]) -> None:
    """Write a row for each stage, then for each of its files, then for each test."""
    rows = ["stage\tstart\tseconds\tcpu_seconds\toutcome\ttest\tfile"]
    first = min((each.began for each in stages if each.status is not None), default=0)
    for each in stages:
        start = "" if each.status is None else f"{each.began - first:.0f}"
        outcome = {None: "not run", 0: "passed"}.get(each.status, "failed")
        cpu = "" if each.cpu_seconds is None else f"{each.cpu_seconds:.1f}"
        rows.append(f"{each.name}\t{start}\t{each.seconds:.0f}\t{cpu}\t{outcome}\t\t")
    rows += [
        f"{each.name}\t\t{seconds:.3f}\t{cpu_seconds:.3f}\t\t\t{file}"
        for each in stages
        for file, (seconds, cpu_seconds) in each.times_by_file().items()
    ]
    rows += [
        f"{each.name}\t\t{e.seconds:.3f}\t{e.cpu_seconds:.3f}\t{e.outcome}\t{test}\t"
        for each in stages
        for test, e in each.results.items()
    ]
    RESULTS.mkdir(exist_ok=True)
    DURATIONS.write_text("\n".join(rows) + "\n")


def _describe(stage: Stage) -> str:
    if stage.status is None:
        return "not run, because an earlier stage stopped early"
    counts = [f"{len(stage.tests(e))} {e}" for e in ("passed", "failed", "skipped")]
    if missing := stage.tests("not run"):
        counts.append(f"{len(missing)} NOT RUN")
    text = ", ".join(counts) if stage.journal and stage.name != COLLECT else "ended"
    resumed = f" ({stage.resumed} from an earlier run)" if stage.resumed else ""
    status = f", FAILED with exit status {stage.status}" if stage.status else ""
    cpu = "" if stage.cpu_seconds is None else f" ({stage.cpu_seconds:.0f} s of CPU)"
    return f"{text} in {stage.seconds:.0f} s{cpu}{resumed}{status}"


def _summarize(tiers: Sequence[str], stages: Sequence[Stage]) -> None:
    _print("\n== summary")
    for each in stages:
        _print(f"{each.name}: {_describe(each)}")
    if tiers and (others := [each for each in TIERS if each not in tiers]):
        if tiers == QUICK_TIERS:
            others.insert(0, f"the rest of {' and '.join(tiers)}")
        _print(f"{', '.join(others)}: not run; use scripts/test --all")
    skipped = (why for each in stages for why in each.tests("skipped").values())
    for reason, count in Counter(skipped).most_common():
        _print(f"skipped {count}: {reason}")
    for each in stages:
        for test in [*each.tests("not run")][:_NOT_RUN_LISTED]:
            _print(f"NOT RUN {test}")
        for test in each.tests("failed"):
            _print(f"FAILED {test}")
    _print(f"each test's outcome and duration: {DURATIONS}")


def _print(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
