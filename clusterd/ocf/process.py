"""Let an agent track its resource's processes across calls, even if pids are reused.

A process is identified by its pid, its start time in clock ticks and the boot ID. No
other process ever has all three.
"""

import os
import time

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.safe_files import open_file, remove_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

MARK = "CLUSTERD_RESOURCE"
"""Environment variable that marks a resource's processes, including orphans.

clusterd's runner sets it, and the guard uses it to find the processes to kill.
"""
NODE_MARK = "CLUSTERD_NODE_ID"
"""Environment variable that names the node; runners before 0.5.0 do not set it."""

_DEAD_STATES = ("Z", "X")
# Fields of /proc/PID/stat after the command's closing bracket, see proc(5).
_STATE, _PARENT, _SESSION, _STARTED, _EXIT_STATUS = 0, 1, 3, 19, 49
_MEMORY, _CODE_END, _ENVIRONMENT_START, _ENVIRONMENT_END = 20, 24, 47, 48
_SIGKILL_MASK = 1 << 8
_EXEC_TIMEOUT = 2.0
"""Most seconds to wait for a process to finish an execve(2)."""


class Process:
    """The identity of a process. `session` equals `pid` unless it has daemonized."""

    def __init__(self, pid: int, started: int, boot: str, session: int = 0) -> None:
        self.pid = pid
        self.started = started
        self.boot = boot
        self.session = session or pid

    @property
    def is_alive(self) -> bool:
        """Whether this same process still runs; false for a zombie."""
        return self.boot == boot_id() and started_at(self.pid) == self.started

    @property
    def age(self) -> float:
        """Seconds since it was started."""
        uptime = float(read_text("/proc/uptime").split()[0])
        return uptime - self.started / os.sysconf("SC_CLK_TCK")


def identify(pid: int) -> Process | None:
    """Return the running process with this pid, or None."""
    process = last_with(pid)
    return process if process is not None and process.is_alive else None


def last_with(pid: int) -> Process | None:
    """Return the process with this pid, even if it is a zombie; or None."""
    fields = _stat(pid)
    if not fields:
        return None
    return Process(pid, int(fields[_STARTED]), boot_id(), int(fields[_SESSION]))


def remember(call: Call, process: Process) -> None:
    """Record the main process in `INSTANCE.process`, then in `INSTANCE.pid`.

    The order matters: a reader of the pid file may run a monitor at once.
    """
    record = f"{process.pid} {process.started} {process.boot} {process.session}\n"
    write_file(call.file("process"), record)
    write_file(call.file("pid"), f"{process.pid}\n")


def recall(call: Call) -> Process | None:
    """Return the recorded main process, running or not; None if there is no record."""
    words = read_text(call.file("process")).split()
    if len(words) not in (3, 4) or not (words[0].isdigit() and words[1].isdigit()):
        return None
    session = int(words[3]) if words[3:] and words[3].isdigit() else 0
    return Process(int(words[0]), int(words[1]), words[2], session)


def forget(call: Call) -> None:
    """Remove the files that `remember` writes, whether or not both exist."""
    for suffix in ("pid", "process"):
        remove(call.file(suffix))


def started_at(pid: int) -> int | None:
    """Return the start time in clock ticks since boot; None if gone or a zombie."""
    fields = _stat(pid)
    return (
        int(fields[_STARTED]) if fields and fields[_STATE] not in _DEAD_STATES else None
    )


def is_hanging(pid: int) -> bool:
    """Tell whether a process was killed, but waits in the kernel, as for a disk.

    It may finish that write, but it will run no further instruction.
    """
    lines = (each.split() for each in read_text(f"/proc/{pid}/status").splitlines())
    status = {words[0]: words[1] for words in lines if len(words) > 1}
    pending = int(status.get("SigPnd:", "0"), 16) | int(status.get("ShdPnd:", "0"), 16)
    return status.get("State:") == "D" and bool(pending & _SIGKILL_MASK)


def cpu_time(pid: int) -> float | None:
    """Return the CPU seconds that all threads of a process have used; None if gone."""
    try:
        # The clock ID that clock_getcpuclockid(3) returns on Linux.
        return time.clock_gettime(~pid << 3 | 2)
    except OSError:
        return None


def is_runnable(pid: int) -> bool:
    """Tell whether a thread of a process is running or waiting for a CPU."""
    try:
        threads = os.listdir(f"/proc/{pid}/task")  # noqa: PTH208  # pathlib costs 9 ms.
    except OSError:
        return False
    stats = (read_text(f"/proc/{pid}/task/{each}/stat") for each in threads)
    return any(each.rpartition(")")[2].startswith(" R") for each in stats)


def exit_status(process: Process) -> int | None:
    """Return the wait status of a zombie; None if it runs or has been reaped."""
    fields = _stat(process.pid)
    is_same = bool(fields) and int(fields[_STARTED]) == process.started
    return (
        int(fields[_EXIT_STATUS])
        if is_same and fields[_STATE] in _DEAD_STATES
        else None
    )


def parent_of(process: Process) -> int:
    """Return the parent's pid, also for a zombie; 0 if the process has been reaped."""
    fields = _stat(process.pid)
    is_same = bool(fields) and int(fields[_STARTED]) == process.started
    return int(fields[_PARENT]) if is_same else 0


def children(parent: Process) -> "Iterator[Process]":
    """Yield the children of a process, including zombies."""
    for entry in os.listdir("/proc"):  # noqa: PTH208  # pathlib costs 9 ms.
        fields = _stat(int(entry)) if entry.isdigit() else []
        if fields and int(fields[_PARENT]) == parent.pid:
            started, session = int(fields[_STARTED]), int(fields[_SESSION])
            yield Process(int(entry), started, parent.boot, session)


def relatives(call: Call, process: Process) -> list[Process]:
    """Return the running processes in the session of `process`, including itself.

    If it does not lead the session (any more), the session ID may belong to something
    else, so only processes with this resource's marker count.
    """
    if process.boot != boot_id():
        return []
    mark = f"{MARK}={mark_of(call)}"
    is_led = process.session == process.pid and process.is_alive
    itself = (process.pid, process.started)
    return [
        each
        for each in _in_session(process)
        if is_led
        or (each.pid, each.started) == itself
        or mark in environment_of(each.pid)
    ]


def mark_of(call: Call) -> str:
    """Return the value of the marker variable for this instance."""
    return call.environment.get(MARK, "") or call.instance


def markers(call: Call) -> dict[str, str]:
    """Return the variables that mark a process as this instance's, on this node."""
    node = call.environment.get(NODE_MARK)
    return {MARK: mark_of(call)} | ({NODE_MARK: node} if node else {})


def is_of_another_node(call: Call, process: Process) -> bool:
    """Return whether the environment of a process names a node other than ours."""
    own, prefix = call.environment.get(NODE_MARK), f"{NODE_MARK}="
    named = (each for each in environment_of(process.pid) if each.startswith(prefix))
    return bool(own) and any(each != f"{prefix}{own}" for each in named)


def marked(mark: str) -> list[Process]:
    """Return all processes whose initial environment contains `mark` (NAME=VALUE)."""
    found = []
    for entry in os.listdir("/proc"):  # noqa: PTH208  # pathlib costs 9 ms.
        if entry.isdigit() and mark in environment_of(int(entry)):
            process = identify(int(entry))
            found += [process] if process else []
    return found


def pids(processes: "Iterable[Process]") -> str:
    """Format processes for a message: `process 17, 23`."""
    return "process " + ", ".join(str(process.pid) for process in processes)


def environment_of(pid: int) -> list[str]:
    """Return the initial environment of a process as NAME=VALUE strings.

    During an execve(2) the kernel shows none or only a part, so this reads it again.
    """
    deadline = time.monotonic() + _EXEC_TIMEOUT
    while True:
        try:
            with open(f"/proc/{pid}/environ", "rb") as file:  # noqa: PTH123  # pathlib costs 9 ms.
                content = file.read()
        except OSError:
            return [""]
        if _is_whole_environment(pid, content) or time.monotonic() > deadline:
            return content.decode(errors="replace").split("\0")
        time.sleep(0.001)


def boot_id() -> str:
    """Return the kernel's ID of the current boot."""
    return read_text("/proc/sys/kernel/random/boot_id").strip()


def read_text(path: str) -> str:
    """Return a small file's text; empty if it is missing, unreadable or unsafe."""
    # No account can plant links in the kernel's file systems, and scans read many.
    opener = None if path.startswith(("/proc/", "/sys/")) else open_file
    try:
        with open(path, encoding="utf-8", errors="replace", opener=opener) as file:
            return file.read()
    except OSError:
        return ""


def write_setting(path: str, value: str) -> None:
    """Write a sysctl below /proc/sys; raises OSError."""
    with open(path, "w", encoding="ascii") as file:  # noqa: PTH123  # pathlib costs 9 ms.
        file.write(f"{value}\n")


def remove(path: str) -> None:
    """Remove a file that may not exist."""
    remove_file(path)


def _in_session(of: Process) -> "Iterator[Process]":
    session = str(of.session)
    for entry in os.listdir("/proc"):  # noqa: PTH208  # pathlib costs 9 ms.
        fields = _stat(int(entry)) if entry.isdigit() else []
        if (
            fields
            and fields[_STATE] not in _DEAD_STATES
            and fields[_SESSION] == session
        ):
            yield Process(int(entry), int(fields[_STARTED]), of.boot, of.session)


def _is_whole_environment(pid: int, content: bytes) -> bool:
    fields = _stat(pid)
    if not fields or fields[_MEMORY] == "0":  # It has exited, or is a kernel thread.
        return True
    size = int(fields[_ENVIRONMENT_END]) - int(fields[_ENVIRONMENT_START])
    # The kernel sets the code's addresses after those of the environment.
    return fields[_CODE_END] != "0" and len(content) >= size


def _stat(pid: int) -> list[str]:
    # The command is in brackets and may itself contain blanks and brackets.
    return read_text(f"/proc/{pid}/stat").rpartition(")")[2].split()
