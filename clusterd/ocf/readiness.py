"""Wait for a started process to become ready or to daemonize."""

import os
import select
import time

from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.parent import end_of
from clusterd.ocf.process import Process, exit_status, identify, read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable

_REPORT_RESERVE = 2.0
"""Seconds of the timeout, at most a quarter, reserved for reporting the failure.

Interpreter startup uses some time before the agent's clock starts, and a killed agent
reports no reason.
"""
# The polling interval in seconds grows, to suit both fast and slow services.
_STEP_FIRST, _STEP_LAST, _STEP_GROWTH = 0.005, 0.25, 1.3


def await_ready(process: Process, is_ready: "Callable[[], str]", call: Call) -> None:
    """Wait until `is_ready` returns an empty string.

    Raises Failed shortly before the operation times out, or if the process exits. An
    exit counts even after a passed check, which another process on the same port may
    have answered.
    """
    reserve = min(_REPORT_RESERVE, call.timeout / 4)
    step = _STEP_FIRST
    watch = os.pidfd_open(process.pid)
    try:
        while problem := is_ready():
            if has_exited(watch, step):
                break
            if not call.remaining(reserve=reserve):
                limit = call.timeout - reserve
                raise Failed(f"not ready within {limit:.1f} s: {problem}")
            step = min(_STEP_LAST, step * _STEP_GROWTH)
        if has_exited(watch, 0):
            raise Failed(end_of(process))
    finally:
        os.close(watch)


def await_daemon(program: Process, pidfile: str, call: Call) -> Process:
    """Wait for `program` to daemonize; return the process that `pidfile` names.

    Raises Failed if it fails, or shortly before the operation times out.
    """
    reserve = min(_REPORT_RESERVE, call.timeout / 4)
    watch = os.pidfd_open(program.pid)
    try:
        if not has_exited(watch, call.remaining(reserve=reserve)):
            raise Failed(
                "the program did not daemonize; remove parameter `pidfile` if it runs"
                " in the foreground"
            )
    finally:
        os.close(watch)
    if exit_status(program):
        raise Failed(end_of(program))
    while True:  # Some daemons write the file after their parent exits.
        text = read_text(pidfile).strip()
        found = identify(int(text)) if text.isdigit() else None
        if found and found.started >= program.started:
            return found
        if not call.remaining(reserve=reserve):
            raise Failed(
                f"pid file `{pidfile}` does not contain the pid of a process that the"
                " program started"
            )
        time.sleep(_STEP_FIRST)


def has_exited(watch: int, seconds: float) -> bool:
    """Wait up to `seconds` for the process of this pidfd to exit."""
    poll = select.poll()
    poll.register(watch, select.POLLIN)
    return bool(poll.poll(max(0.0, seconds) * 1000))
