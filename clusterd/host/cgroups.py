"""A cgroup (v2) per resource: its processes are known for certain, and killed at once.

No controller is enabled in them: a cgroup that has one may hold no processes beside,
and then systemd could not start the daemon anew in the cgroup that it gave us.
"""

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

RESOURCES = "resources"


def create_resources_cgroup(parent: Path | None) -> Path:
    """Make the folder for those of all resources: in `parent`, or in our own cgroup.

    Raises OSError with a sentence if there is none that we may divide.
    """
    chosen = parent or own_cgroup(cgroup_mount_point())
    if not (chosen / "cgroup.procs").exists():
        raise OSError(f"{chosen} is no cgroup (v2)")
    cgroup = chosen / RESOURCES
    cgroup.mkdir(exist_ok=True)
    return cgroup


def enter_cgroup(cgroup: Path, pid: int = 0) -> None:
    """Move a process, and so all its future children, into `folder`; 0: the caller."""
    cgroup.mkdir(exist_ok=True)
    (cgroup / "cgroup.procs").write_text(str(pid), encoding="ascii")


@contextlib.contextmanager
def temporarily_in_cgroup(cgroup: Path) -> Iterator[None]:
    """Be in `folder` for a moment, so that a child that begins now is born there."""
    home = own_cgroup(cgroup)
    enter_cgroup(cgroup)
    try:
        yield
    finally:
        enter_cgroup(home)


def cgroup_members(cgroup: Path) -> list[int]:
    """Return the processes in a cgroup and below it; none if it does not exist."""
    members: list[int] = []
    for directory, _, _ in os.walk(cgroup):
        with contextlib.suppress(OSError):  # It has just been removed.
            members += map(int, Path(directory, "cgroup.procs").read_bytes().split())
    return [pid for pid in members if pid]  # 0: in another PID namespace.


def kill_cgroup(cgroup: Path) -> None:
    """Send SIGKILL to every process in a cgroup and below it, if it exists."""
    try:
        descriptor = os.open(cgroup / "cgroup.kill", os.O_WRONLY)
        try:
            os.write(descriptor, b"1")
        finally:
            os.close(descriptor)
    except OSError:  # `cgroup.kill` needs Linux 5.14.
        for pid in cgroup_members(cgroup):
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)


def is_populated(cgroup: Path) -> bool:
    """Return whether a cgroup exists and has a live process in or below it."""
    try:
        return b"populated 1" in (cgroup / "cgroup.events").read_bytes()
    except OSError:
        return False


def own_cgroup(other: Path) -> Path:
    """Return the folder of the calling process in the tree that has `other`."""
    root = other
    while (root.parent / "cgroup.procs").exists():
        root = root.parent
    lines = Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines()
    name = next(line[3:] for line in lines if line.startswith("0::"))
    return root / name.lstrip("/")


def cgroup_mount_point() -> Path:
    """Return where this machine has its cgroups (v2). Raises OSError."""
    for line in Path("/proc/self/mounts").read_text(encoding="utf-8").splitlines():
        _, cgroup, kind, *_ = line.split()
        if kind == "cgroup2":
            return Path(cgroup)
    raise OSError("this machine has no cgroups (v2)")
