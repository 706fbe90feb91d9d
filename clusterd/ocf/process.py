"""Which process is the resource: recognised beyond doubt, also after years.

A pid alone proves nothing, the kernel hands it out again. Here a process is its pid
plus the instant it started (clock ticks since boot) plus the boot: no other process
ever has all three.
"""

import os

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.safe_files import open_file, remove_file

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

MARK = "CLUSTERD_RESOURCE"
"""In the environment of all we launch: finds what a dead main process left.

Under clusterd the runner sets it, and the guard finds by it what it must end.
"""

_GONE = ("Z", "X")
# Fields of /proc/PID/stat after the command's closing bracket, see proc(5).
_STATE, _PARENT, _SESSION, _STARTED, _EXIT_STATUS = 0, 1, 3, 19, 49


class Process:
    """A process that was launched for a resource.

    `session` is its own, unless it makes itself a daemon.
    """

    def __init__(self, pid: int, started: int, boot: str, session: int = 0) -> None:
        self.pid = pid
        self.started = started
        self.boot = boot
        self.session = session or pid

    @property
    def is_alive(self) -> bool:
        """Whether this very process still runs; a zombie does not."""
        return self.boot == boot_id() and started_at(self.pid) == self.started

    @property
    def age(self) -> float:
        """Seconds since it was started."""
        uptime = float(read_text("/proc/uptime").split()[0])
        return uptime - self.started / os.sysconf("SC_CLK_TCK")


def identify(pid: int) -> Process | None:
    """Return who has this pid now; None if nobody."""
    process = last_with(pid)
    return process if process is not None and process.is_alive else None


def last_with(pid: int) -> Process | None:
    """Return who has this pid, be it that it has ended and its parent does not know."""
    fields = _stat(pid)
    if not fields:
        return None
    return Process(pid, int(fields[_STARTED]), boot_id(), int(fields[_SESSION]))


def remember(call: Call, process: Process) -> None:
    """Write down the main process: `INSTANCE.process` for us, `INSTANCE.pid` for all.

    In this order: whoever sees the pid may already ask us for its state.
    """
    record = f"{process.pid} {process.started} {process.boot} {process.session}\n"
    write_file(call.file("process"), record)
    write_file(call.file("pid"), f"{process.pid}\n")


def recall(call: Call) -> Process | None:
    """Return the process that was written down, alive or not; None if none was."""
    words = read_text(call.file("process")).split()
    if len(words) not in (3, 4) or not (words[0].isdigit() and words[1].isdigit()):
        return None
    session = int(words[3]) if words[3:] and words[3].isdigit() else 0
    return Process(int(words[0]), int(words[1]), words[2], session)


def forget(call: Call) -> None:
    """Remove what `remember` wrote; also what another runner left half written."""
    for suffix in ("pid", "process"):
        remove(call.file(suffix))


def started_at(pid: int) -> int | None:
    """Return when the process started, in clock ticks since boot; None if it is gone.

    A zombie is gone: it waits for its parent, not for us.
    """
    fields = _stat(pid)
    return int(fields[_STARTED]) if fields and fields[_STATE] not in _GONE else None


def exit_status(process: Process) -> int | None:
    """Return how it ended, as `waitpid` has it; None if it runs or nobody knows."""
    fields = _stat(process.pid)
    is_it = bool(fields) and int(fields[_STARTED]) == process.started
    return int(fields[_EXIT_STATUS]) if is_it and fields[_STATE] in _GONE else None


def parent_of(process: Process) -> int:
    """Return the pid of its parent, also if it has ended; 0 if there is no trace."""
    fields = _stat(process.pid)
    is_it = bool(fields) and int(fields[_STARTED]) == process.started
    return int(fields[_PARENT]) if is_it else 0


def relatives(call: Call, process: Process) -> list[Process]:
    """Return everything that lives in the session of `process`, itself included.

    A session that it does not lead, or no longer, may in theory be that of somebody
    else, so that there only processes with our mark count.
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
    """Return what marks the processes of this instance."""
    return call.environment.get(MARK, "") or call.instance


def marked(mark: str) -> list[Process]:
    """Return everything that has `NAME=VALUE` in the environment it began with."""
    found = []
    for entry in os.listdir("/proc"):  # noqa: PTH208  # pathlib costs 9 ms.
        if entry.isdigit() and mark in environment_of(int(entry)):
            process = identify(int(entry))
            found += [process] if process else []
    return found


def pids(processes: "Iterable[Process]") -> str:
    """Name processes for a sentence: `process 17, 23`."""
    return "process " + ", ".join(str(process.pid) for process in processes)


def environment_of(pid: int) -> list[str]:
    """Return what a process was started with, as NAME=VALUE."""
    return read_text(f"/proc/{pid}/environ").split("\0")


def boot_id() -> str:
    """Return what names this boot of the machine."""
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
    """Tell the kernel a setting below /proc/sys; raises OSError."""
    with open(path, "w", encoding="ascii") as file:  # noqa: PTH123  # pathlib costs 9 ms.
        file.write(f"{value}\n")


def remove(path: str) -> None:
    """Remove a file that may not exist."""
    remove_file(path)


def _in_session(of: Process) -> "Iterator[Process]":
    session = str(of.session)
    for entry in os.listdir("/proc"):  # noqa: PTH208  # pathlib costs 9 ms.
        fields = _stat(int(entry)) if entry.isdigit() else []
        if fields and fields[_STATE] not in _GONE and fields[_SESSION] == session:
            yield Process(int(entry), int(fields[_STARTED]), of.boot, of.session)


def _stat(pid: int) -> list[str]:
    # The command is in brackets and may itself contain blanks and brackets.
    return read_text(f"/proc/{pid}/stat").rpartition(")")[2].split()
