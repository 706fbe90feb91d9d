"""Read /proc with few system calls, for scans of thousands of processes.

`pathlib` and buffered files cost several times what the kernel does. Source: proc(5).
"""

import contextlib
import os
from pathlib import Path
from typing import NamedTuple

_CHUNK = 32_768
_ANCESTRY_READS = 4
"""A process's ancestry is read again if an ancestor has exited meanwhile."""


class Activity(NamedTuple):
    """A process's state letter, and a counter that rises when it runs."""

    state: str
    work: int


def pids() -> list[int]:
    """Return the ids of all processes."""
    return [int(name) for name in os.listdir("/proc") if name.isdecimal()]  # noqa: PTH208


def threads(pid: int) -> list[int]:
    """Return the thread ids of a process; none if it is gone."""
    try:
        return [int(name) for name in os.listdir(f"/proc/{pid}/task")]  # noqa: PTH208
    except OSError:
        return []


def read(pid: int, name: str) -> bytes:
    """Return /proc/PID/NAME; empty if the process is gone or access is denied.

    Only for files that a short read ends, such as `stat` and `environ`.
    """
    try:
        descriptor = os.open(f"/proc/{pid}/{name}", os.O_RDONLY)
    except OSError:
        return b""
    try:
        content = chunk = os.read(descriptor, _CHUNK)
        while len(chunk) == _CHUNK:
            chunk = os.read(descriptor, _CHUNK)
            content += chunk
    except OSError:
        return b""
    finally:
        os.close(descriptor)
    return content


def activity(pid: int) -> Activity | None:
    """Return what a process is doing; None if it is gone."""
    # The command name is in parentheses and may contain spaces and parentheses.
    words = read(pid, "stat").rpartition(b")")[2].split()
    if not words:
        return None
    # Page faults show the progress of a process that mostly waits for a slow disk.
    faults, ticks = int(words[7]) + int(words[9]), int(words[11]) + int(words[12])
    return Activity(words[0].decode(), faults + ticks)


def pid_namespace(pid: int) -> int:
    """Return the inode number of a process's PID namespace; 0 if it is unreadable."""
    try:
        return os.stat(f"/proc/{pid}/ns/pid").st_ino  # noqa: PTH116
    except OSError:
        return 0


def is_in_child_namespace(pid: int) -> bool:
    """Return whether a process is in a PID namespace below that of /proc."""
    return _is_nested(read(pid, "status"))


def namespace_entry(pid: int) -> tuple[int, ...]:
    """Return where the ancestry of a process leaves the PID namespace of /proc.

    That is its oldest ancestor in a child namespace, usually PID 1 there, and the
    parent of that ancestor. Empty if the process is gone or in no child namespace.
    """
    entry: tuple[int, ...] = ()
    for _ in range(_ANCESTRY_READS):
        current = pid
        while _is_nested(status := read(current, "status")):
            entry = (current, int(_field(status, b"PPid")[0]))
            current = entry[1]
        if status or current in (0, pid):
            break
    return entry


def _is_nested(status: bytes) -> bool:
    return len(_field(status, b"NSpid")) > 1


def _field(status: bytes, name: bytes) -> list[bytes]:
    return status.partition(b"\n%s:" % name)[2].partition(b"\n")[0].split()


def has_open(pid: int, file: Path) -> bool:
    """Return whether a process has this file open.

    It compares names, because `stat` would block on a file of a dead NFS server.
    """
    wanted, directory = os.path.realpath(file), f"/proc/{pid}/fd"
    with contextlib.suppress(OSError):
        for name in os.listdir(directory):  # noqa: PTH208
            with contextlib.suppress(OSError):
                if os.readlink(f"{directory}/{name}") == wanted:  # noqa: PTH115
                    return True
    return False


def lock_holders(file: Path) -> list[int]:
    """Return the processes with an flock on this inode number, in any file system."""
    try:
        inode = f":{file.stat().st_ino}"
        lines = Path("/proc/locks").read_text(encoding="ascii").splitlines()
    except OSError:
        return []
    locks = (line.split() for line in lines)
    return [int(e[4]) for e in locks if e[1] == "FLOCK" and e[5].endswith(inode)]
