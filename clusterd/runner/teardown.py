"""Stop resources through their agents after the node has lost its lease.

The guard starts `python -m clusterd.runner.teardown GUARD_SOCKET` with the job on
standard input. It needs neither the daemon nor the runner: the agent calls come from
the stop records, and a record is removed when its stop has succeeded and has left
nothing behind.

`stop_sequence` decides the order. SIGUSR1 says that the majority responds again.
"""

import contextlib
import fcntl
import itertools
import os
import resource
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

from clusterd.host.clock import boot_time
from clusterd.host.helpers.guard_protocol import parse_object, parse_stops
from clusterd.host.helpers.runner_protocol import Exited, Run
from clusterd.host.resources.stop_records import StopRecords
from clusterd.host.self_reset import sync_in_background
from clusterd.model.guard_rule import StopStep
from clusterd.model.secrets import mask_agent_output
from clusterd.runner.loop import Loop
from clusterd.runner.orphans import kill_orphans
from clusterd.runner.runs import RunManager
from clusterd.runner.settings import Settings, reset_process_attributes
from clusterd.runner.stop_sequence import AgentCall, StopSequence
from clusterd.runner.warm import WarmStart

_META = "OCF_RESKEY_CRM_meta_"
_PARAMETER = "OCF_RESKEY_"
_EXIT_REASON = "ocf-exit-reason:"
_OF_OTHER_ACTIONS = ("CLUSTERD_SESSION", f"{_META}on_fail", f"{_META}start_delay")


class Teardown:
    """Runs the agents for a `StopSequence`. `start`: when the time limits begin."""

    def __init__(
        self,
        loop: Loop,
        settings: Settings,
        steps: Mapping[str, StopStep],
        start: float,
    ) -> None:
        self._loop = loop
        self._store = StopRecords.beside(settings.socket)
        warm = WarmStart(settings.warm)
        self._runs = RunManager(loop, settings, warm, lambda _: None, self._on_exit)
        self._versions = self._store.versions(steps)
        self._records = {
            name: record
            for name in self._versions
            if (record := self._store.read(name)) is not None
        }
        self._running: dict[str, tuple[AgentCall, Callable[[bool], None]]] = {}
        self._numbers = itertools.count()
        self._is_syncing = False
        self.sequence = StopSequence(
            self,
            {name: steps[name] for name in self._records},
            [name for name, each in self._records.items() if each.is_promoted],
            start,
        )

    def now(self) -> float:
        """Return the boot-time clock."""
        return boot_time()

    def after(self, delay: float, action: Callable[[], None]) -> None:
        """Call `action` later."""
        self._loop.after(delay, action)

    def call(self, call: AgentCall, then: Callable[[bool], None]) -> None:
        """Run an agent, and later tell `then` whether it has succeeded."""
        record, run = self._records[call.name], f"{call.name} {next(self._numbers)}"
        self._running[run] = call, then
        self.after(call.timeout / 2, lambda: self._sync_if_running(run))
        self._runs.start(
            Run(
                run=run,
                argv=(*record.command, call.action),
                instance=record.instance,
                environment=_environment(record.environment, call.action, call.timeout),
                timeout=call.timeout,
                leased=True,
                forced=call.is_forced,
            )
        )

    def finish(self, name: str, *, has_stopped: bool) -> None:
        """Remove the record of a resource that has stopped."""
        # A record that was written meanwhile belongs to a start that came too late.
        is_same = self._store.versions([name]).get(name) == self._versions[name]
        if has_stopped and is_same:
            self._store.remove(name)

    def end(self) -> None:
        """End the process."""
        self._loop.stop()

    def _on_exit(self, request: Run, result: Exited) -> None:
        # Not from inside `RunManager`, which may still be in the middle of this run.
        self.after(0.0, partial(self._continue, request, result))

    def _continue(self, request: Run, result: Exited) -> None:
        call, then = self._running.pop(request.run)
        outcome = _outcome(request, result)
        _log(f"{call.action} of {request.instance} {outcome}")
        if result.status != 0 and call.action == "stop":
            with contextlib.suppress(OSError):
                self._store.write_error(call.name, outcome)
            self._sync()
        then(result.status == 0)

    def _sync_if_running(self, run: str) -> None:
        if run in self._running:
            self._sync()

    def _sync(self) -> None:
        """Begin to sync the disks, once: a failed or slow stop may end in a reset."""
        if not self._is_syncing:
            self._is_syncing = True
            _log("syncing the disks, in case the host must be reset")
            sync_in_background()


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
    if result.errno is not None and not result.error:
        return f"failed: cannot run {request.argv[0]}: {os.strerror(result.errno)}"
    params = {
        name.removeprefix(_PARAMETER): value
        for name, value in request.environment.items()
        if name.startswith(_PARAMETER) and "CRM_meta" not in name
    }
    # The record does not say which parameters are private.
    private = [name for name, value in params.items() if not value.startswith("/")]
    stderr = mask_agent_output(_last_error(result.stderr), "", params, private)
    last = result.error or stderr
    if result.status is not None:
        how = f" with exit code {result.status}"
    else:
        how = "" if result.signal is None else f" by signal {result.signal}"
    return f"failed{how}: {last}".removesuffix(": ")


def _last_error(stderr: str) -> str:
    """Return the agent's last exit reason, or else its last line."""
    _, prefix, reason = stderr.rpartition(_EXIT_REASON)
    return reason.partition("\n")[0] if prefix else stderr.strip().rpartition("\n")[2]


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
    signals: list[int] = []
    signal.signal(signal.SIGUSR1, lambda number, _: signals.append(number))
    reset_process_attributes()
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 65_536), hard))
    with (settings.directory / "lock").open("w", encoding="ascii") as lock:
        # The teardown of a guard that was killed may still be at work.
        fcntl.lockf(lock, fcntl.LOCK_EX)
        kill_orphans(settings.runs)
        loop = Loop()
        sequence = Teardown(loop, settings, parse_stops(job["stops"]), start).sequence
        sequence.is_connected = lambda: bool(signals)
        loop.after(0.0, sequence.begin)
        loop.run()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
