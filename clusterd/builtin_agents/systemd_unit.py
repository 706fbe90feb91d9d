"""Start, stop and monitor a systemd unit for the OCF agent `ocf:clusterd:ApiService`.

The helper `clusterd.runner.unit` talks to systemd. It disables automatic restarts and
waits for pending jobs.
"""

import os

import clusterd
from clusterd.host.interpreter import module_command
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed, NotInstalled, NotRunning
from clusterd.ocf.process import (
    Process,
    forget,
    identify,
    read_text,
    recall,
    remember,
    remove,
)

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable

_PROGRAM = "clusterd.runner.unit"
_DEAD, _ABSENT = 3, (5, 150)
"""The helper's exit codes, which are those of LSB init scripts."""
_REASON = "ocf-exit-reason:"


class SystemdUnit:
    """The unit `name`, whose main process is recorded as the resource's."""

    def __init__(self, call: Call, name: str) -> None:
        self._call = call
        self._name = name

    def start(self, is_ready: "Callable[[], str]") -> Process:
        """Start the unit and wait until `is_ready` returns an empty string.

        Raises NotInstalled, or Failed as soon as its main process exits.
        """
        from clusterd.ocf.readiness import await_ready  # noqa: PLC0415  # Not for monitors.

        process = self._run_and_record("start")
        await_ready(process, is_ready, self._call)
        return process

    def stop(self) -> None:
        """Stop the unit, if it is running. Raises Failed."""
        self._run_helper("stop")
        forget(self._call)

    def reload(self) -> None:
        """Run the unit's reload command. Raises Failed."""
        self._run_helper("reload")

    def refresh_main_process(self) -> None:
        """Query systemd for the main process if the recorded one has exited.

        An exclusive unit is always checked: a new drop-in may have overridden ours.
        Raises NotRunning, NotInstalled, Failed.
        """
        known = recall(self._call)
        is_exclusive = bool(self._call.environment.get("CLUSTERD_GUARD"))
        if is_exclusive or known is None or not known.is_alive:
            self._run_and_record("status")

    def _run_and_record(self, action: str) -> Process:
        """Run `start` or `status`; record and return the main process."""
        file = self._call.file("unit")
        remove(file)
        self._run_helper(action, watch=file)
        pid = read_text(file).partition("\n")[0]
        process = identify(int(pid)) if pid else None
        if process is None:
            raise Failed(f"systemd unit {self._name} has no main process")
        remember(self._call, process)
        return process

    def _run_helper(self, action: str, watch: str = "") -> None:
        from clusterd.ocf.command import run_command  # noqa: PLC0415  # 10 ms.

        limit = self._call.remaining(reserve=min(2.0, self._call.timeout / 10))
        tree = os.path.dirname(os.path.dirname(clusterd.__file__))  # noqa: PTH120  # pathlib costs 9 ms.
        ours = {"CLUSTERD_TIMEOUT": f"{limit:g}", "PYTHONPATH": tree}
        if self._call.is_stop_overridden:
            ours["CLUSTERD_STOP_WAIVED"] = "1"
        environment = {**self._call.environment, **ours, "CLUSTERD_WATCH": watch}
        argv = module_command(_PROGRAM, self._name, action)
        done = run_command(argv, limit, environment=environment)
        if done.status == 0:
            return
        reason = done.output.strip().rpartition(_REASON)[2].strip()
        is_absent = done.status in _ABSENT
        if is_absent and not self._call.is_probe:
            raise NotInstalled(reason)
        raise (NotRunning if is_absent or done.status == _DEAD else Failed)(reason)
