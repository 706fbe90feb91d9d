"""Stop resources through their agents after the node has lost its lease.

The guard starts `python -m clusterd.runner.teardown GUARD_SOCKET` with the job on
standard input. It needs neither the daemon nor the runner: the agent calls come from
the stop records, and a record is removed when its stop has succeeded and has left
nothing behind.

Resources stop level by level, dependents first. One whose deadline would otherwise be
at risk does not wait for lower levels. A stop that fails is repeated once after the
resource was killed.
"""

import contextlib
import fcntl
import resource
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from clusterd.host.clock import boot_time
from clusterd.host.guard_protocol import parse_object, parse_stops
from clusterd.host.runner_protocol import Exited, Run
from clusterd.host.stop_records import StopRecord, StopRecords
from clusterd.model.guard_rule import StopStep
from clusterd.runner.loop import Loop
from clusterd.runner.orphans import kill_orphans
from clusterd.runner.runs import RunManager
from clusterd.runner.settings import Settings, reset_process_attributes
from clusterd.runner.warm import WarmStart

_META = "OCF_RESKEY_CRM_meta_"
_OF_OTHER_ACTIONS = ("CLUSTERD_SESSION", f"{_META}on_fail", f"{_META}start_delay")


@dataclass(frozen=True, slots=True, kw_only=True)
class _Stop:
    name: str
    record: StopRecord
    version: int
    step: StopStep


class Teardown:
    """One pass over the resources in `steps`. `start`: when their time limits begin."""

    def __init__(
        self,
        loop: Loop,
        settings: Settings,
        steps: Mapping[str, StopStep],
        start: float,
    ) -> None:
        self._loop = loop
        self._records = StopRecords.beside(settings.socket)
        warm = WarmStart(settings.warm)
        self._runs = RunManager(loop, settings, warm, lambda _: None, self._on_exit)
        self._waiting = {
            name: _Stop(name=name, record=record, version=version, step=steps[name])
            for name, version in self._records.versions(steps).items()
            if (record := self._records.read(name)) is not None
        }
        self._running: dict[str, _Stop] = {}
        self._unfinished = Counter(each.step.level for each in self._waiting.values())
        for each in self._waiting.values():
            own = each.step.stop_timeout + each.step.demote_timeout
            latest = start + each.step.within - own
            loop.after(max(0.0, latest - boot_time()), partial(self._begin, each.name))
        loop.after(0.0, self._begin_lowest_level)

    def _begin_lowest_level(self) -> None:
        if not self._unfinished:
            self._loop.stop()
            return
        lowest = min(self._unfinished)
        for each in tuple(self._waiting.values()):
            if each.step.level == lowest:
                self._begin(each.name)

    def _begin(self, name: str) -> None:
        stop = self._waiting.pop(name, None)
        if stop is None:
            return
        if stop.record.is_promoted and stop.step.demote_timeout:
            self._run(stop, "demote", stop.step.demote_timeout)
        else:
            self._run(stop, "stop", stop.step.stop_timeout)

    def _run(
        self, stop: _Stop, action: str, timeout: float, *, forced: bool = False
    ) -> None:
        run = f"{stop.name} {action}{'!' * forced}"
        self._running[run] = stop
        self._runs.start(
            Run(
                run=run,
                argv=(*stop.record.command, action),
                instance=stop.record.instance,
                environment=_environment(stop.record.environment, action, timeout),
                timeout=timeout,
                leased=True,
                forced=forced,
            )
        )

    def _on_exit(self, request: Run, result: Exited) -> None:
        # Not from inside `RunManager`, which may still be in the middle of this run.
        self._loop.after(0.0, partial(self._continue, request, result))

    def _continue(self, request: Run, result: Exited) -> None:
        stop = self._running.pop(request.run)
        _log(f"{request.argv[-1]} of {request.instance} {_outcome(request, result)}")
        if request.argv[-1] == "demote":
            self._run(stop, "stop", stop.step.stop_timeout)
        elif result.status != 0 and not request.forced:
            self._run(stop, "stop", stop.step.stop_timeout, forced=True)
        else:
            self._finish(stop, has_succeeded=result.status == 0)

    def _finish(self, stop: _Stop, *, has_succeeded: bool) -> None:
        # A record that was written meanwhile belongs to a start that came too late.
        is_same = self._records.versions([stop.name]).get(stop.name) == stop.version
        if has_succeeded and is_same:
            self._records.remove(stop.name)
        self._unfinished[stop.step.level] -= 1
        if not self._unfinished[stop.step.level]:
            del self._unfinished[stop.step.level]
            self._begin_lowest_level()


def _environment(
    recorded: Mapping[str, str], action: str, timeout: float
) -> dict[str, str]:
    """Turn the environment of a start or probe into that of `action`."""
    found = {k: v for k, v in recorded.items() if k not in _OF_OTHER_ACTIONS}
    if f"{_META}timeout" in found:
        found[f"{_META}timeout"] = str(round(timeout * 1000))
        found[f"{_META}name"] = action
    if "CLUSTERD_TIMEOUT" in found:
        found["CLUSTERD_TIMEOUT"] = f"{timeout:g}"
    return {**found, "CLUSTERD_TEARDOWN": "1"}


def _outcome(request: Run, result: Exited) -> str:
    if result.status == 0:
        return f"succeeded after {result.duration:.1f} s"
    if result.timed_out:
        left = (
            f"; still present: {', '.join(result.leftovers)}"
            if result.leftovers
            else ""
        )
        return f"timed out after {request.timeout:g} s{left}"
    last = result.error or result.stderr.strip().rpartition("\n")[2]
    return f"failed with exit code {result.status}: {last}"


def _log(text: str) -> None:
    with contextlib.suppress(OSError):  # A broken journal must not end the stops.
        sys.stderr.write(f"clusterd-teardown: lease lost: {text}\n")
        sys.stderr.flush()


def main(arguments: Sequence[str]) -> int:
    """Run the job on standard input; what failed keeps its stop record."""
    (guard,) = map(Path, arguments)
    job = parse_object(sys.stdin.buffer.read())
    start = job["start"]
    assert isinstance(start, float), "the guard writes the job"
    settings = Settings.saved_beside(guard, socket=guard.with_name("teardown.sock"))
    settings.create_directories()
    reset_process_attributes()
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 65_536), hard))
    with (settings.directory / "lock").open("w", encoding="ascii") as lock:
        # The teardown of a guard that was killed may still be at work.
        fcntl.lockf(lock, fcntl.LOCK_EX)
        kill_orphans(settings.runs)
        loop = Loop()
        Teardown(loop, settings, parse_stops(job["stops"]), start)
        loop.run()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
