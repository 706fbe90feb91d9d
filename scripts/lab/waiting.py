"""Poll for a condition, with a timeout and useful failure output."""

import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

from clusterd.host.process import process_start_time

TIMEOUT = 30.0
"""Seconds; only a failing test waits this long, so it is far above any real delay."""
LOG_LINES = 60

T = TypeVar("T")


def wait_until(
    what: str,
    condition: Callable[[], T | None],
    *,
    timeout: float = TIMEOUT,
    interval: float = 0.02,
    describe: Callable[[], object] | None = None,
    logs: Iterable[Path] = (),
    error: type[Exception] = AssertionError,
) -> T:
    """Call `condition` until it returns a true value, and return that value.

    On timeout, raise `error`. Its message names `what` and includes the result of
    `describe`; the tail of each file in `logs` is attached as a note, which pytest
    prints with the traceback.
    """
    deadline = time.monotonic() + timeout
    while True:
        # Read the clock first, so that the last check begins after the deadline
        # even if this process was descheduled.
        is_last = time.monotonic() >= deadline
        if result := condition():
            return result
        if is_last:
            break
        time.sleep(interval)
    state = f"; now {describe()}" if describe else ""
    failure = error(f"not within {timeout:g} s: {what}{state}")
    for log in logs:
        failure.add_note(f"--- {log} ---\n{_tail(log)}")
    raise failure


def wait_for_exit(pid: int) -> None:
    """Wait until a process that need not be our child has exited."""
    wait_until(f"exit of process {pid}", lambda: process_start_time(pid) is None)


def wait_for_text(file: Path) -> str:
    """Wait until `file` exists and is not blank; return its stripped content."""
    return wait_until(
        f"text in {file}", lambda: file.read_text().strip() if file.exists() else None
    )


def _tail(log: Path) -> str:
    try:
        return "\n".join(log.read_text(errors="replace").splitlines()[-LOG_LINES:])
    except OSError as error:
        return f"cannot be read: {error.strerror}"
