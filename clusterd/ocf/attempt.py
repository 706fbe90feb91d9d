"""Run an agent's blocking call, such as NFS I/O, in a child process with a timeout.

A process in uninterruptible sleep cannot be killed, so the work runs in a child
process, which is abandoned at the timeout.
"""

import os
import select

from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection

_PIPE_CAPACITY = 65536


def attempt(
    work: "Callable[[], None]", seconds: float, *, good: "Collection[int]" = (0,)
) -> str:
    """Run `work` in a child process; return an error message, empty on success.

    `work` may also exec a program (`os.execvp`). Its output is the error message if its
    exit status is not in `good`.
    """
    status, output = _run(work, seconds)
    if status is None:
        return f"timed out after {seconds:g} s"
    return "" if status in good else " ".join(output.split()) or "failed without output"


def answer(question: "Callable[[], str]", seconds: float) -> str:
    """Call `question` in a child; return up to 64 KiB, or nothing if it fails."""
    status, output = _run(lambda: _write(question()), seconds)
    return output if status == 0 else ""


def _run(work: "Callable[[], None]", seconds: float) -> tuple[int | None, str]:
    """Run `work` in a child; return its exit status (None on timeout) and output."""
    read_end, write_end = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(read_end)
        _run_child(work, write_end)
    os.close(write_end)
    pidfd = os.pidfd_open(child)
    try:
        poll = select.poll()
        poll.register(pidfd, select.POLLIN)
        if not poll.poll(seconds * 1000):
            _kill_tree(child)
            return None, ""
        _, status = os.waitpid(child, 0)
        # A daemon started by the child may keep the write end open.
        os.set_blocking(read_end, False)
        return os.waitstatus_to_exitcode(status), _read(read_end)
    finally:
        os.close(pidfd)
        os.close(read_end)


def _kill_tree(pid: int) -> None:
    """Kill a process and its descendants; `fsck` and `mount` delegate to helpers.

    They stay in the agent's process group, so the runner can kill them too.
    """
    import signal  # noqa: PLC0415  # It loads `enum`.

    os.kill(pid, signal.SIGSTOP)  # Keep it from forking and reaping.
    for child in read_text(f"/proc/{pid}/task/{pid}/children").split():
        _kill_tree(int(child))
    os.kill(pid, signal.SIGKILL)


def _run_child(work: "Callable[[], None]", output: int) -> None:
    """Run `work` with its output redirected, then exit."""
    status = 1
    try:
        os.dup2(output, 1)
        os.dup2(output, 2)
        work()
        status = 0
    except OSError as error:
        _write(str(error))
    finally:
        os._exit(status)


def _write(text: str) -> None:
    # The parent reads only after the exit, so a longer write would deadlock.
    os.write(1, text.encode()[:_PIPE_CAPACITY])


def _read(pipe: int) -> str:
    try:
        return os.read(pipe, _PIPE_CAPACITY).decode(errors="replace")
    except BlockingIOError:
        return ""
