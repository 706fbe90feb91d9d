"""Read /proc with few system calls, for scans of thousands of processes.

`pathlib` and buffered files cost several times what the kernel does. Source: proc(5).
"""

import os

_CHUNK = 32_768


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
