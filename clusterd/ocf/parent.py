"""Keep a service's parent process alive so that `monitor` can read its exit status.

The kernel keeps an exit status until the parent waits for it. The agent has exited by
then, and init would reap the service at once. So the parent is a `sleep` (about 100 KB
of memory) that never waits, and the next monitor reads the zombie's status from /proc.
"""

import contextlib
import os
import signal

from clusterd.ocf.call import Call
from clusterd.ocf.process import (
    MARK,
    NODE_MARK,
    Process,
    children,
    environment_of,
    exit_status,
    mark_of,
    marked,
    markers,
    read_text,
)
from clusterd.ocf.which import find_program

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from typing import NoReturn

NAME = "clusterd-parent"
"""The parent's process name; the kernel allows 15 characters."""


def stand_by(call: Call) -> "NoReturn":
    """Replace this process, which has forked the service, with the placeholder."""
    # If SIGCHLD were ignored, the kernel would reap the child itself.
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    link = f"{call.directory}/{NAME}"
    with contextlib.suppress(FileExistsError):
        os.symlink(find_program("sleep") or "/bin/sleep", link)  # noqa: PTH211  # pathlib costs 9 ms.
    os.execve(link, ("sleep", "infinity"), markers(call))  # noqa: S606  # No shell.


def unrecorded_process(call: Call) -> Process | None:
    """Return the main process whose record was deleted, found by its placeholder.

    Without the marker of the node, it could be that of another node on this kernel.
    """
    node = call.environment.get(NODE_MARK)
    for each in marked(f"{MARK}={mark_of(call)}") if node else ():
        is_parent = read_text(f"/proc/{each.pid}/comm").strip() == NAME
        if is_parent and f"{NODE_MARK}={node}" in environment_of(each.pid):
            return next(children(each), None)
    return None


def end_of(process: Process) -> str:
    """Return a message that the process is gone, with the cause if it is known."""
    gone = f"process {process.pid} is gone"
    status = exit_status(process)
    if status is None:
        return gone
    if not os.WIFSIGNALED(status):
        return f"{gone}: exited with status {os.waitstatus_to_exitcode(status)}"
    number = os.WTERMSIG(status)
    if number == signal.SIGKILL and _was_oom_killed(process.pid):
        return f"{gone}: killed by the OOM killer"
    return f"{gone}: killed by {signal.Signals(number).name}"


def _was_oom_killed(pid: int) -> bool:
    """Return whether the kernel log shows an OOM kill of this process."""
    victim = f"Killed process {pid} ".encode()
    try:
        log = os.open("/dev/kmsg", os.O_RDONLY | os.O_NONBLOCK)
    except OSError:
        return False
    try:
        while True:
            try:
                if victim in os.read(log, 8192):
                    return True
            except BrokenPipeError:  # The entry was overwritten; read the next one.
                continue
    except OSError:  # No more entries.
        return False
    finally:
        os.close(log)
