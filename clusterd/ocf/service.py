"""Agent SDK helper to start, monitor and stop the process that an agent manages.

The code for start and stop is imported inside the methods, to keep monitors cheap.
"""

import os
import time
from contextlib import suppress

from clusterd.ocf.apparmor import note_run
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed, NotRunning
from clusterd.ocf.journal import log_info
from clusterd.ocf.process import (
    Process,
    forget,
    pids,
    read_text,
    recall,
    relatives,
    remember,
    remove,
)
from clusterd.ocf.safe_files import open_file, replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from clusterd.ocf.launch import Launch

LOG_LIMIT = 4 * 1024 * 1024
"""Size in bytes at which the log in the state directory, a tmpfs, is truncated."""
_LOG_TAIL_BYTES = 300
_LOG_SEARCHED_BYTES = 64 * 1024


class Service:
    """The process of one resource instance on this node."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self.log = call.file("log")
        """The default log file; it is truncated at LOG_LIMIT."""

    def process(self) -> Process | None:
        """Return the main process if it runs."""
        process = recall(self._call)
        return process if process is not None and process.is_alive else None

    def require(self) -> Process:
        """Return the main process; raises NotRunning, or Failed if it left orphans."""
        process = recall(self._call)
        if process is None:
            raise NotRunning("not started")
        if process.is_alive:
            self._truncate_log()
            self._report_log()
            return process
        orphans = relatives(self._call, process)
        if orphans:
            raise Failed(
                f"main process {process.pid} has exited, but other processes of the"
                f" resource are still running ({pids(orphans)})"
            )
        from clusterd.ocf.parent import end_of  # noqa: PLC0415  # See above.

        reason = end_of(process)
        if self._call.is_probe:  # No stop follows a probe that finds nothing running.
            from clusterd.ocf.termination import kill_parent  # noqa: PLC0415  # See above.

            kill_parent(process, self._call)
        raise NotRunning(reason)

    def suspension(self) -> str:
        """Describe a main process that a signal has stopped; empty if it runs.

        It must not have run since the previous call: `cpulimit` also sends SIGSTOP.
        """
        process, path = recall(self._call), self._call.file("suspended")
        status = read_text(f"/proc/{process.pid}/status") if process else ""
        if process is None or "\nState:\tT" not in status:
            remove(path)
            return ""
        switches = [each for each in status.splitlines() if "ctxt_switches" in each]
        seen = f"{process.pid} {switches}"
        if read_text(path) == seen:
            return (
                f"main process {process.pid} is suspended by a signal such as SIGSTOP"
            )
        replace_file(path, seen)
        return ""

    def start(
        self,
        argv: "Sequence[str]",
        *,
        is_ready: "Callable[[], str]",
        environment: "Mapping[str, str] | None" = None,
        directory: str = "/",
        user: str = "",
        log: str = "",
    ) -> Process:
        """Launch the process and wait until it is ready, as `launch` does."""
        from clusterd.ocf.launch import Launch  # noqa: PLC0415  # See above.

        what = Launch(
            argv,
            environment=environment,
            directory=directory,
            user=user,
            log=log or self.log,
        )
        return self.launch(what, is_ready=is_ready)

    def launch(self, what: "Launch", *, is_ready: "Callable[[], str]") -> Process:
        """Launch the process and wait until it is ready.

        `is_ready` returns an empty string when it is, otherwise the reason. Raises
        Failed as soon as the process exits, or shortly before the operation times out.
        """
        from clusterd.ocf.launch import launch  # noqa: PLC0415  # See above.
        from clusterd.ocf.readiness import await_ready  # noqa: PLC0415  # See above.

        self._stop_leftovers()
        if read_text(what.pidfile).strip().isdigit():  # A stale pid file.
            remove(what.pidfile)
        if what.log == self.log:
            remove(self.log)
            self._report_log()
        old_tail = _log_tail(what.log)
        process = launch(self._call, what)
        try:
            if what.pidfile:
                process = self._daemon_of(process, what.pidfile)
            await_ready(process, is_ready, self._call)
        except Failed as error:
            # Only the default log is known to hold nothing from earlier starts.
            size = _LOG_SEARCHED_BYTES if what.log == self.log else 0
            note_run(what.argv, _log_end(self.log, size))
            raise Failed(f"{error}{self._hint(what.log, old_tail)}") from None
        return process

    def _hint(self, log: str, before: str) -> str:
        """Return the new end of the log, or where to find it, as a message suffix."""
        from clusterd.ocf.launch import JOURNAL  # noqa: PLC0415  # See above.

        if log == JOURNAL:
            return f"; see `journalctl -t {self._call.instance}`"
        tail = _log_tail(log)
        return f"; last output: {tail}" if tail and tail != before else ""

    def _daemon_of(self, program: Process, pidfile: str) -> Process:
        from clusterd.ocf.readiness import await_daemon  # noqa: PLC0415  # See above.
        from clusterd.ocf.termination import kill_parent  # noqa: PLC0415  # See above.

        process = await_daemon(program, pidfile, self._call)
        remember(self._call, process)
        kill_parent(program, self._call)
        return process

    def signal(self, name: str) -> None:
        """Send the main process a signal (HUP, USR2); raises NotRunning."""
        from clusterd.ocf.termination import send_signal  # noqa: PLC0415  # See above.

        send_signal(self.require(), name)

    def stop(
        self,
        *,
        polite: "tuple[tuple[str, float], ...]",
        kill_after: float | None = None,
    ) -> None:
        """Stop the process and its whole session before the operation times out.

        `polite` lists signals for the main process, each with the seconds to wait for
        it to exit. Remaining processes then get SIGTERM and at least a second to exit.
        SIGKILL follows `kill_after` seconds after the call, by default shortly before
        the operation times out. Raises Failed if a process survives.
        """
        from clusterd.ocf.termination import (  # noqa: PLC0415  # See above.
            kill_parent,
            resume,
            stop_main_process,
            stop_session,
        )

        process = recall(self._call)
        if process is None and self._call.action == "stop":
            from clusterd.ocf.parent import unrecorded_process  # noqa: PLC0415  # See above.

            process = unrecorded_process(self._call)
        if process is not None:
            kill_at = None if kill_after is None else time.monotonic() + kill_after
            known = relatives(self._call, process)
            resume([process, *known])
            for name, limit in polite:
                if not stop_main_process(process, name, limit, self._call):
                    break
            stop_session(process, known, self._call, kill_at)
            kill_parent(process, self._call)
        forget(self._call)

    def _stop_leftovers(self) -> None:
        process = recall(self._call)
        if process is not None:
            if relatives(self._call, process):
                log_info(
                    "stopping leftover processes of the former main process"
                    f" {process.pid}"
                )
            self.stop(polite=())

    def _report_log(self) -> None:
        """Have the runner truncate it too, because maintenance stops the monitors."""
        watch = self._call.environment.get("CLUSTERD_WATCH", "")
        if watch and not os.access(f"{watch}.log", os.F_OK):
            with suppress(OSError):  # A full /run must not fail a healthy service.
                replace_file(f"{watch}.log", self.log)

    def _truncate_log(self) -> None:
        try:
            if os.stat(self.log).st_size > LOG_LIMIT:  # noqa: PTH116  # pathlib costs 9 ms.
                os.close(open_file(self.log, os.O_WRONLY | os.O_TRUNC))
        except FileNotFoundError:
            return


def _log_tail(path: str) -> str:
    """Return the end of a log, as one line."""
    return " ".join(_log_end(path, _LOG_TAIL_BYTES).split())


def _log_end(path: str, length: int) -> str:
    try:
        with open(path, "rb", opener=open_file) as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - length))
            return file.read().decode(errors="replace")
    except OSError:
        return ""
