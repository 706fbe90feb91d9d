"""Start, kill and reap agent processes, each in its own process group.

`launch` executes a program with vfork, which avoids copying the caller's page tables
(fork was measured at four times the CPU). `fork` runs Python code in a copy of the
caller. This module must stay cheap to import. The process attributes follow OCF RA API
1.1.
"""

import contextlib
import os
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

UMASK = 0o026
"""The umask that agents get under Pacemaker; some rely on it."""

SDK_INTERPRETER = "clusterd-python"

_MAX_ERROR_BYTES = 256

_SIGNALS_TO_RESET = (
    *(signal.SIGPIPE, signal.SIGXFSZ, signal.SIGHUP),
    *(signal.SIGINT, signal.SIGTERM, signal.SIGCHLD),
)
"""Python or our parent may ignore these, and exec would preserve that."""


@dataclass(frozen=True, slots=True)
class Child:
    """A started agent. The caller must close its descriptors.

    `pid` is also its process group. `pidfd` becomes readable when it exits; the others
    are non-blocking pipes. Only forks have an `error_pipe`; see `read_startup_error`.
    """

    pid: int
    pidfd: int
    stdout: int
    stderr: int
    error_pipe: int | None = None


@dataclass(frozen=True, slots=True)
class ExitStatus:
    """How a process ended: exactly one of `status` and `signal` is set."""

    status: int | None
    signal: int | None


def launch(
    argv: Sequence[str], environment: Mapping[str, str], *, stdin: str = ""
) -> Child:
    """Execute `argv` in a new process group; return after the exec.

    The child reads `stdin` as its standard input, or `/dev/null` if it is empty. Raises
    OSError, with `filename` set if the exec failed and unset if no process could be
    created. The caller must not ignore signals, because the child would inherit that.
    """
    opened: list[int] = []
    try:
        opened += os.pipe()
        opened += os.pipe()
        opened += [_stdin_memfd(stdin) if stdin else os.open(os.devnull, os.O_RDONLY)]
        stdout, their_stdout, stderr, their_stderr, their_stdin = opened
        started = subprocess.Popen(  # noqa: S603  # No shell involved.
            argv,
            env=environment,
            stdin=their_stdin,
            stdout=their_stdout,
            stderr=their_stderr,
            cwd="/",
            umask=UMASK,
            process_group=0,
        )
        started.returncode = 0  # Else `subprocess` would reap it before us.
        pidfd = _open_pidfd(started.pid)
    except OSError:
        for each in opened:
            os.close(each)
        raise
    for each in (their_stdin, their_stdout, their_stderr):
        os.close(each)
    for each in (stdout, stderr):
        os.set_blocking(each, False)
    return Child(started.pid, pidfd, stdout, stderr)


def fork(
    body: Callable[[], NoReturn], prepare: Callable[[], None], keep: int = 2
) -> Child:
    """Run `prepare`, then `body`, in a fork with its own process group.

    Only descriptors 0 to 2 and `keep` stay open for `body`. The caller must be small
    and single-threaded. Raises OSError if no process can be created.
    """
    pipes: list[tuple[int, int]] = []
    try:
        pipes += (os.pipe() for _ in range(3))
        stdout, stderr, error_pipe = pipes
        pid = os.fork()
        if pid == 0:
            _run_child((stdout[1], stderr[1], error_pipe[1]), prepare, keep, body)
        pidfd = _open_pidfd(pid)
    except OSError:
        for end in (end for pipe in pipes for end in pipe):
            os.close(end)
        raise
    for read_end, write_end in pipes:
        os.close(write_end)
        os.set_blocking(read_end, False)
    with contextlib.suppress(OSError):  # The child does this too; either may win.
        os.setpgid(pid, pid)
    return Child(pid, pidfd, stdout[0], stderr[0], error_pipe[0])


def reap(child: Child) -> ExitStatus:
    """Return the exit status; call it once, when `pidfd` is readable."""
    seen = os.waitid(os.P_PIDFD, child.pidfd, os.WEXITED)
    assert seen is not None, "waitid blocks without WNOHANG"
    if seen.si_code == os.CLD_EXITED:
        return ExitStatus(seen.si_status, None)
    return ExitStatus(None, seen.si_status)


def read_startup_error(child: Child) -> OSError | None:
    """Return the error that kept a fork from starting, if any."""
    if child.error_pipe is None:
        return None
    try:
        report = os.read(child.error_pipe, _MAX_ERROR_BYTES).decode(errors="replace")
    except BlockingIOError:  # A descendant still holds the other end: it did run.
        return None
    number, _, text = report.partition(" ")
    return OSError(int(number), text) if number.isdigit() else None


def kill_group(child: Child) -> None:
    """Send SIGKILL to the process group. After `reap` its ID may be reused."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(child.pid, signal.SIGKILL)


def file_name(instance: str) -> str:
    """Escape an instance name as a file or cgroup name; `unquote` reverses it."""
    for each in "%/.":  # The kernel's own files in a cgroup all have a dot.
        instance = instance.replace(each, f"%{ord(each):02X}")
    return instance


def process_start_time(pid: int) -> int | None:
    """Return a process's start time in clock ticks since boot; None if gone.

    Together with the pid it identifies a process even if the pid is reused.
    """
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return None
    # The command name is in parentheses and may contain spaces and parentheses.
    words = stat.rpartition(")")[2].split()
    return None if words[0] in ("Z", "X") else int(words[19])


def is_python_script_using(package: str, program: bytes) -> bool:
    """Return whether a script is one for clusterd's interpreter.

    It runs under `clusterd-python`, or under plain `python3` and names `package`.
    """
    first, _, rest = program.partition(b"\n")
    words = first.removeprefix(b"#!").split()
    named = words[-1].rpartition(b"/")[2] if words else b""
    is_plain = named == b"python3" and package.encode() in rest
    return first.startswith(b"#!") and (is_plain or named == SDK_INTERPRETER.encode())


def _open_pidfd(pid: int) -> int:
    try:
        return os.pidfd_open(pid)
    except OSError:  # Out of descriptors: kill the agent rather than lose track of it.
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        raise


def _run_child(
    pipes: tuple[int, int, int],
    prepare: Callable[[], None],
    keep: int,
    body: Callable[[], NoReturn],
) -> NoReturn:
    stdout, stderr, error_pipe = pipes
    try:
        _set_up_child(stdout, stderr)
        prepare()
        highest = max(map(int, os.listdir("/proc/self/fd")))  # noqa: PTH208  # Each start.
        os.closerange(3, keep)
        os.closerange(max(3, keep + 1), highest + 1)
        body()
    except OSError as error:
        report = f"{error.errno} {error.strerror}".encode()[:_MAX_ERROR_BYTES]
        os.write(error_pipe, report)
    finally:  # The child must never return into the caller's code.
        os._exit(127)


def _stdin_memfd(text: str) -> int:
    """Return a memfd that contains `text`.

    This keeps passwords out of files and arguments and, unlike a pipe, needs no writer.
    """
    descriptor = os.memfd_create("stdin")
    os.write(descriptor, text.encode("utf-8", "surrogateescape"))
    os.lseek(descriptor, 0, os.SEEK_SET)
    return descriptor


def _set_up_child(stdout: int, stderr: int) -> None:
    os.setpgid(0, 0)
    signal.set_wakeup_fd(-1)
    for number in _SIGNALS_TO_RESET:
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    os.umask(UMASK)
    os.chdir("/")
    nothing = os.open(os.devnull, os.O_RDONLY)
    os.dup2(nothing, 0)
    os.dup2(stdout, 1)
    os.dup2(stderr, 2)


def machine_boot_id() -> str:
    """Return an ID that changes when this machine or container restarts.

    It combines the kernel's boot ID with the start time of process 1, because a
    container restarts without a new boot ID.
    """
    boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii")
    first = Path("/proc/1/stat").read_text(encoding="utf-8", errors="replace")
    started = first.rpartition(")")[2].split()[19]  # Field 22, proc(5).
    return f"{boot[:8]}-{started}"


def is_final_shutdown() -> bool:
    """Tell whether systemd has stopped all units and is killing what is left.

    For that, process 1 executes systemd-shutdown(8). The kernel truncates the name.
    """
    try:
        return Path("/proc/1/comm").read_bytes() == b"systemd-shutdow\n"
    except OSError:
        return False
