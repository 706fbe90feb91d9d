"""Run work that may block indefinitely, such as I/O on a dead NFS server.

A process in uninterruptible sleep cannot be killed, so the work runs in a child
process, which is abandoned at the timeout.
"""

import os
import select
import signal

from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection

_PIPE = 65536


def attempt(
    work: "Callable[[], None]", seconds: float, *, good: "Collection[int]" = (0,)
) -> str:
    """Run `work` in a child process; return an error message, empty on success.

    `work` may also exec a program (`os.execvp`). Its output is the error message if its
    exit status is not in `good`.
    """
    status, said = _run(work, seconds)
    if status is None:
        return f"timed out after {seconds:g} s"
    return "" if status in good else " ".join(said.split()) or "failed without output"


def answer(question: "Callable[[], str]", seconds: float) -> str:
    """Call `question` in a child; return up to 64 KiB, or nothing if it fails."""
    status, said = _run(lambda: _write(question()), seconds)
    return said if status == 0 else ""


def _run(work: "Callable[[], None]", seconds: float) -> tuple[int | None, str]:
    """Run `work` in a child; return its exit status (None on timeout) and output."""
    here, there = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(here)
        _work(work, there)
    os.close(there)
    watch = os.pidfd_open(child)
    try:
        poll = select.poll()
        poll.register(watch, select.POLLIN)
        if not poll.poll(seconds * 1000):
            _end(child)
            return None, ""
        _, status = os.waitpid(child, 0)
        # A daemon started by the child may keep the write end open.
        os.set_blocking(here, False)
        return os.waitstatus_to_exitcode(status), _read(here)
    finally:
        os.close(watch)
        os.close(here)


def _end(pid: int) -> None:
    """Kill a process and its descendants; `fsck` and `mount` delegate to helpers.

    They stay in the agent's process group, so the runner can kill them too.
    """
    os.kill(pid, signal.SIGSTOP)  # Keep it from forking and reaping.
    for child in read_text(f"/proc/{pid}/task/{pid}/children").split():
        _end(int(child))
    os.kill(pid, signal.SIGKILL)


def _work(work: "Callable[[], None]", output: int) -> None:
    """Run `work` with its output redirected, then exit."""
    status = 1
    try:
        os.dup2(output, 1)
        os.dup2(output, 2)
        work()
        status = 0
    except OSError as fault:
        _write(str(fault))
    finally:
        os._exit(status)


def _write(text: str) -> None:
    # The parent reads only after the exit, so a longer write would deadlock.
    os.write(1, text.encode()[:_PIPE])


def _read(pipe: int) -> str:
    try:
        return os.read(pipe, _PIPE).decode(errors="replace")
    except BlockingIOError:
        return ""
