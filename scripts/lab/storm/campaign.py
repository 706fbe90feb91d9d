"""Run a series of rounds, replace the cluster after a failure, and report."""

import contextlib
import json
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from clusterd.api.client import ApiError
from scripts.lab.host import LabError
from scripts.lab.storm import pair, schedule
from scripts.lab.storm.commands import default_commands
from scripts.lab.storm.inspection import ViolationError, current_placement
from scripts.lab.storm.rounds import RoundRunner
from scripts.lab.storm.scenarios import run_scenario
from scripts.lab.storm.schedule import Placement
from scripts.lab.storm.site import Site, running_site
from scripts.lab.testbed import wall_now

_ERRORS = (ViolationError, LabError, ApiError, subprocess.TimeoutExpired)


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The options of `scripts/storm`. `rounds` has the numbers of the rounds."""

    package: Path
    is_package_kept: bool
    seed: int
    rounds: Sequence[int]
    commands: tuple[str, ...]
    faults: tuple[str, ...]
    placement: Placement
    siege: int | None
    timing: str
    has_fencing: bool
    has_postgres: bool
    pair: str
    keeps_going: bool
    timeout: int
    logs: Path


def default_faults(*, has_postgres: bool, kind: str) -> tuple[str, ...]:
    """Return the faults of a storm; `kind` is that of a pair, or empty."""
    if not kind:
        return schedule.default_faults(has_postgres)
    return (
        *pair.default_faults(kind),
        *(schedule.DATABASE_ACTS if has_postgres else ()),
    )


def replay_command(options: Options, number: int, placement: Placement) -> str:
    """Return the command line that runs one round alone."""
    faults = default_faults(has_postgres=options.has_postgres, kind=options.pair)
    values = {
        "pair": options.pair or False,
        "seed": options.seed,
        "round": number,
        "placement": ",".join(placement[each] for each in schedule.ROLES),
        "commands": options.commands != default_commands(options.has_postgres)
        and ",".join(options.commands),
        "faults": options.faults != faults and ",".join(options.faults),
        "siege": options.siege or False,
        "timing": options.timing or False,
        "package": options.is_package_kept and options.package,
    }
    words = [
        f"--{name}={value}" for name, value in values.items() if value is not False
    ]
    words += ["--fencing"] * options.has_fencing + [
        "--postgresql"
    ] * options.has_postgres
    return shlex.join(["scripts/storm", *words])


class Campaign:
    """The rounds of one call of `scripts/storm`."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._pending = deque(options.rounds)
        self._passed = 0
        self._failures: list[str] = []
        self._writes = 0
        self._fenced = 0
        self._rows = 0

    def run(self) -> int:
        """Run the rounds, print a summary, and return the exit status."""
        began, status = time.monotonic(), 0
        try:
            while self._pending and self._run_on_new_cluster():
                pass
        except KeyboardInterrupt:
            status = 130
        _say(
            f"\nseed {self._options.seed}: {self._passed} passed, "
            f"{len(self._failures)} failed, {len(self._pending)} not run, "
            f"in {time.monotonic() - began:.0f} s; "
            f"{self._writes} acknowledged writes, {self._fenced} nodes fenced"
        )
        if self._options.has_postgres:
            _say(f"{self._rows} acknowledged rows")
        for failure in self._failures:
            _say(f"\n{failure}")
        return status or int(bool(self._failures))

    def _run_on_new_cluster(self) -> bool:
        """Run rounds until one fails; return whether to go on with the next."""
        options, began = self._options, time.monotonic()
        options.logs.mkdir(parents=True, exist_ok=True)
        directory = Path(tempfile.mkdtemp(prefix="clusterd-storm-", dir=options.logs))
        failures, pending = len(self._failures), len(self._pending)

        def log(text: str) -> None:
            with (directory / "storm.log").open("a") as file:
                file.write(f"{wall_now():.6f} {text}\n")

        try:
            with running_site(
                directory.resolve(),
                options.package,
                timing=options.timing,
                has_fencing=options.has_fencing,
                has_postgres=options.has_postgres,
                pair=options.pair,
            ) as site:
                kind = pair.PairRunner if options.pair else RoundRunner
                runner = kind(site, options.timeout, log)
                runner.arrange(options.placement)
                _say(f"new cluster after {time.monotonic() - began:.0f} s")
                while self._pending and self._run_round(runner, self._pending[0]):
                    pass
                self._rows += len(site.postgres.acknowledged) if site.postgres else 0
        except _ERRORS as error:
            self._failures.append(f"no cluster: {error}\n  logs: {directory}")
        finally:
            has_failed = len(self._failures) > failures
            for each in ("shared", "disks") if has_failed else (".",):
                shutil.rmtree(directory / each, ignore_errors=True)
        return options.keeps_going and len(self._pending) < pending

    def _run_round(self, runner: RoundRunner, number: int) -> bool:
        options, site, began = self._options, runner.site, time.monotonic()
        placement = current_placement(site)
        choices = (options.commands, options.faults)
        if options.siege:
            plan = schedule.siege(options.siege)
        elif options.pair:
            plan = pair.draw(options.pair, options.seed, number, placement, choices)
        else:
            plan = schedule.draw(options.seed, number, placement, *choices)
        title = f"round {number}: {plan}"
        runner.log(title)
        report = ""
        try:
            if plan.command in schedule.SCENARIOS:
                run_scenario(runner, plan)
            else:
                runner.run(plan, f"v{self._passed + 1}")
        except _ERRORS as error:
            _save_state(site)
            lines = [
                *(error.args if isinstance(error, ViolationError) else [str(error)]),
                f"replay: {replay_command(options, number, placement)}",
                f"logs: {site.rack.directory}",
            ]
            report = "".join(f"\n  {each}" for each in lines)
            runner.log(f"FAILED{report}")
            self._failures.append(f"{title}{report}")
        self._pending.popleft()
        self._passed += not report
        self._writes += runner.acknowledged_writes
        self._fenced += len(site.fenced)
        verdict = "FAILED" if report else "ok"
        _say(f"{verdict:6} {time.monotonic() - began:3.0f} s  {title}{report}")
        return not report


def _save_state(site: Site) -> None:
    """Save what the observer sees and what each node reports."""
    documents: dict[str, object] = {
        f"{host}-observed": asdict(view) for host, view in site.observer.view().items()
    }
    for node in site.hosts:
        for method in ("status", "state"):
            with contextlib.suppress(ApiError):
                documents[f"{node}-{method}"] = site.ask(node, method)
    for name, document in documents.items():
        text = json.dumps(document, indent=1, default=sorted)
        (site.rack.directory / f"{name}.json").write_text(text)


def _say(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()
