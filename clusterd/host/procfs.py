"""Read /proc with few system calls, for scans of thousands of processes.

`pathlib` and buffered files cost several times what the kernel does. Source: proc(5).
"""

import contextlib
import os
from pathlib import Path
from typing import NamedTuple

_CHUNK = 32_768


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
