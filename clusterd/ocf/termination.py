"""Signal and stop processes, escalating to SIGKILL before the operation times out.

A stop that times out gets the node fenced, so the timeout is divided in advance and its
last part is reserved for SIGKILL and for verifying the result.
"""

import errno
import os
import signal
import time
from contextlib import suppress

from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed, NotConfigured
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import (
    MARK,
    Process,
    environment_of,
    identify,
    mark_of,
    parent_of,
    pids,
    relatives,
)
from clusterd.ocf.readiness import has_exited

# Fractions of the operation timeout reserved for the later steps.
_FOR_TERM, _FOR_KILL = 0.3, 0.15
_ENOUGH_FOR_KILL = 10.0
"""Most seconds reserved for SIGKILL; the process gets the rest of a long timeout."""
_LEAST_FOR_TERM = 1.0
"""Seconds between SIGTERM and SIGKILL when the graceful period is already over."""


def signal_number(name: str) -> signal.Signals:
    """Return the signal for `TERM`, `SIGTERM` or `15`; raises NotConfigured."""
    try:
        if name.isdigit():
            return signal.Signals(int(name))
        return signal.Signals["SIG" + name.upper().removeprefix("SIG")]
    except (KeyError, ValueError):
        raise NotConfigured(f"unknown signal `{name}`") from None


def _open_pidfd(process: Process) -> int | None:
    """Return a descriptor for the pid; None if no process has that pid any more."""
    try:
        return os.pidfd_open(process.pid)
    except OSError as error:
        # A thread has reused the pid: ENOENT, or EINVAL on older kernels.
        if error.errno in (errno.ESRCH, errno.ENOENT, errno.EINVAL):
            return None
        raise


def send_signal(process: Process, name: str) -> None:
    """Signal a process, unless it has exited or its pid has been reused."""
    if (pidfd := _open_pidfd(process)) is None:
        return
    try:
        # Open the pidfd first, then verify the identity: this rules out pid reuse.
        if process.is_alive:
            signal.pidfd_send_signal(pidfd, signal_number(name))
    finally:
        os.close(pidfd)


def wait_for_exit(processes: list[Process], seconds: float) -> None:
    """Wait up to `seconds` for all the processes to exit."""
    until = time.monotonic() + seconds
    for process in processes:
        if (pidfd := _open_pidfd(process)) is None:
            continue
        has_exited(pidfd, until - time.monotonic())
        os.close(pidfd)


def stop_main_process(process: Process, name: str, limit: float, call: Call) -> bool:
    """Signal the main process and wait for it; return whether it still runs."""
    number = signal_number(name)
    if (pidfd := _open_pidfd(process)) is None:
        return False
    try:
        # Open the pidfd first, then verify the identity: this rules out pid reuse.
        if not process.is_alive:
            return False
        signal.pidfd_send_signal(pidfd, number)
        allowed = min(limit, call.remaining(reserve=call.timeout * _FOR_TERM))
        return not has_exited(pidfd, allowed)
    finally:
        os.close(pidfd)


def resume(processes: list[Process]) -> None:
    """Send SIGCONT: a stopped process handles no other signal until it continues."""
    for process in processes:
        with suppress(ProcessLookupError):
            send_signal(process, "CONT")


def stop_session(
    process: Process, known: list[Process], call: Call, kill_at: float | None = None
) -> None:
    """Stop every process in the session of `process`; raise Failed if one survives.

    `known` lists the members found while the main process still led the session.
    SIGKILL follows SIGTERM at the monotonic time `kill_at`, and at the latest shortly
    before the operation times out.
    """
    after_term = min(_ENOUGH_FOR_KILL, call.timeout * _FOR_KILL)
    if kill_at is not None:
        grace = max(_LEAST_FOR_TERM, kill_at - time.monotonic())
        after_term = max(after_term, call.remaining() - grace)
    _send_and_wait(_remaining(process, known, call), signal.SIGTERM, call, after_term)
    reserve = min(1.0, call.timeout * 0.05)
    # A process can fork between being found and being killed.
    while remaining := _remaining(process, known, call):
        log_warning(f"killing {pids(remaining)}")
        _send_and_wait(remaining, signal.SIGKILL, call, reserve)
        if not call.remaining(reserve=reserve) or any(e.is_alive for e in remaining):
            break
    if remaining and (remaining := _remaining(process, known, call)):
        raise Failed(f"{pids(remaining)} still running after SIGKILL")


def kill_all(processes: list[Process], call: Call) -> None:
    """Send SIGKILL to processes and wait; raise Failed if one survives."""
    if not processes:
        return
    log_warning(f"killing {pids(processes)}")
    _send_and_wait(processes, signal.SIGKILL, call, min(1.0, call.timeout * 0.05))
    if remaining := [each for each in processes if each.is_alive]:
        raise Failed(f"{pids(remaining)} still running after SIGKILL")


def kill_parent(process: Process, call: Call) -> None:
    """Kill the placeholder parent that `launch` created for a process."""
    parent = identify(parent_of(process))
    if parent and f"{MARK}={mark_of(call)}" in environment_of(parent.pid):
        _send_and_wait([parent], signal.SIGKILL, call, reserve=0.0)


def _remaining(process: Process, known: list[Process], call: Call) -> list[Process]:
    found = {each.pid: each for each in known if each.is_alive}
    found |= {each.pid: each for each in relatives(call, process)}
    return list(found.values())


def _send_and_wait(
    remaining: list[Process], number: signal.Signals, call: Call, reserve: float
) -> None:
    pidfds = []
    for process in remaining:
        if (pidfd := _open_pidfd(process)) is None:
            continue
        pidfds.append(pidfd)
        try:
            if process.is_alive:
                signal.pidfd_send_signal(pidfd, number)
        except ProcessLookupError:
            continue
    for pidfd in pidfds:
        has_exited(pidfd, call.remaining(reserve=reserve))
        os.close(pidfd)
