"""Agents in their own process groups: start, end, and where they live.

What is executed is started by `launch`: `vfork` shares the caller's memory until the
exec, where a `fork` would copy its tables first (four times the CPU, measured). What
goes on as this program is forked by `fork`. Nothing here is heavy to import.
Source of the surroundings of an agent: OCF RA API 1.1, OCF.md section 1.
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
"""What agents find under Pacemaker; some rely on it."""

_MAX_ERROR_BYTES = 256

_SIGNALS_TO_RESET = (
    *(signal.SIGPIPE, signal.SIGXFSZ, signal.SIGHUP),
    *(signal.SIGINT, signal.SIGTERM, signal.SIGCHLD),
)
"""What Python or whoever started us may have set to be ignored; exec would keep it."""


@dataclass(frozen=True, slots=True)
class Child:
    """A started agent: its pid (and group), and descriptors to be closed by the owner.

    `pidfd` is readable once it has exited, the others are non-blocking pipes;
    `fault` holds what `read_fault` understands if it could not begin; None: it did.
    """

    pid: int
    pidfd: int
    stdout: int
    stderr: int
    error_pipe: int | None = None


@dataclass(frozen=True, slots=True)
class ExitStatus:
    """How a process ended: exactly one of the two is set."""

    status: int | None
    signal: int | None


def launch(
    argv: Sequence[str], environment: Mapping[str, str], *, stdin: str = ""
) -> Child:
    """Execute `argv` in a process group of its own; return when it has begun.

    `stdin` is what it can read there; nothing: it is `/dev/null`. Raises OSError: with
    a `filename` if that cannot be executed, without if no process can be made.
    Signals must be at their defaults or handled here: ignored ones stay ignored.
    """
    opened: list[int] = []
    try:
        opened += os.pipe()
        opened += os.pipe()
        opened.append(
            _stdin_memfd(stdin) if stdin else os.open(os.devnull, os.O_RDONLY)
        )
        stdout, their_stdout, stderr, their_stderr, their_stdin = opened
        started = subprocess.Popen(  # noqa: S603  # No shell is the point.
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
    """Run `body` in a copy of this process, in a process group of its own.

    Only descriptors 0 to 2 and `keep` are open there. `prepare` runs before anything
    else. The caller must be small and without threads. Raises OSError if no process
    can be made.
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
    with contextlib.suppress(OSError):  # The child does the same: whoever is first.
        os.setpgid(pid, pid)
    return Child(pid, pidfd, stdout[0], stderr[0], error_pipe[0])


def reap(child: Child) -> ExitStatus:
    """Return how it ended; to be called once, when `pidfd` is readable."""
    seen = os.waitid(os.P_PIDFD, child.pidfd, os.WEXITED)
    assert seen is not None, "without WNOHANG there is always an answer"
    if seen.si_code == os.CLD_EXITED:
        return ExitStatus(seen.si_status, None)
    return ExitStatus(None, seen.si_status)


def read_startup_error(child: Child) -> OSError | None:
    """Return why it could not begin; None if it did."""
    if child.error_pipe is None:
        return None
    try:
        text_from_child = os.read(child.error_pipe, _MAX_ERROR_BYTES).decode(
            errors="replace"
        )
    except BlockingIOError:  # A descendant still holds the other end: it did run.
        return None
    number, _, text = text_from_child.partition(" ")
    return OSError(int(number), text) if number.isdigit() else None


def kill_group(child: Child) -> None:
    """End the whole process group now; only before `reap`, or it hits a stranger."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(child.pid, signal.SIGKILL)


def file_name(instance: str) -> str:
    """Return the name of the file or cgroup of `instance`; `unquote` reads it back."""
    for each in "%/.":  # The kernel's own files in a cgroup all have a dot.
        instance = instance.replace(each, f"%{ord(each):02X}")
    return instance


def process_start_time(pid: int) -> int | None:
    """Return when the process started, in clock ticks since boot; None if it is gone.

    A pid together with this names one process for ever.
    """
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return None
    # The command stands in brackets and may itself hold blanks and brackets.
    words = stat.rpartition(")")[2].split()
    return None if words[0] in ("Z", "X") else int(words[19])


def is_python_script_using(package: str, program: bytes) -> bool:
    """Tell whether a program's text is for plain `python3` and names `package`."""
    first, _, rest = program.partition(b"\n")
    words = first.removeprefix(b"#!").split()
    named = words[-1].rpartition(b"/")[2] if words else b""
    return first.startswith(b"#!") and named == b"python3" and package.encode() in rest


def _open_pidfd(pid: int) -> int:
    try:
        return os.pidfd_open(pid)
    except OSError:  # No descriptor left: better no agent than one nobody watches.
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
        text_from_child = f"{error.errno} {error.strerror}".encode()[:_MAX_ERROR_BYTES]
        os.write(error_pipe, text_from_child)
    finally:  # This copy of the caller must never go on as if it were the caller.
        os._exit(127)


def _stdin_memfd(text: str) -> int:
    """Return a descriptor to read `text` from.

    Memory of this process alone: no file, no argument, and unlike a pipe nobody has to
    keep writing it.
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
    """Return a word that changes when everything that runs here has started anew.

    The kernel's boot, and the start of process 1: in a container that is what ends
    with all the others.
    """
    boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii")
    first = Path("/proc/1/stat").read_text(encoding="utf-8", errors="replace")
    started = first.rpartition(")")[2].split()[19]  # Field 22, proc(5).
    return f"{boot[:8]}-{started}"
