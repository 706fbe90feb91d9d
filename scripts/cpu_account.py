"""Count the CPU time of a process and of all its descendants, in a cgroup.

`getrusage` counts only reaped children, so it misses daemons and lab hosts. This uses
the v1 controller `cpuacct`, because hosts and resources leave their unified cgroup.
"""

import contextlib
import os
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HIERARCHY = Path("/sys/fs/cgroup/cpuacct")


@dataclass(frozen=True)
class CpuAccount:
    """A cgroup. Its time includes that of the accounts that its members open."""

    directory: Path

    def join(self) -> None:
        """Move the calling process into it. Its later children follow."""
        (self.directory / "cgroup.procs").write_text("0")

    def command_prefix(self) -> tuple[str, ...]:
        """Return the prefix that runs a command in it."""
        script = 'echo 0 >"$0/cgroup.procs" && exec "$@"'
        return ("sh", "-c", script, str(self.directory))

    def seconds(self) -> float:
        """Return the CPU time that its members have used."""
        return int((self.directory / "cpuacct.usage").read_text()) / 1e9


@contextlib.contextmanager
def cpu_account() -> Iterator[CpuAccount | None]:
    """Provide an account below the caller's; None without root or `cpuacct`."""
    try:
        parent = _own_cgroup()
        directory = Path(tempfile.mkdtemp(prefix="clusterd-tests-", dir=parent))
    except OSError:
        directory = None
    if directory is None:
        yield None
        return
    try:
        yield CpuAccount(directory)
    finally:
        for each, _, _ in os.walk(directory, topdown=False):
            _remove(Path(each))


def _own_cgroup() -> Path:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        # Not where it is mounted with `cpu`: a new group would change the scheduling.
        if controllers == "cpuacct":
            return HIERARCHY / path.lstrip("/")
    raise FileNotFoundError(HIERARCHY)


def _remove(cgroup: Path) -> None:
    """Move the remaining members to the parent, and remove the cgroup if possible."""
    with contextlib.suppress(OSError):
        for pid in (cgroup / "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (cgroup.parent / "cgroup.procs").write_text(pid)
        cgroup.rmdir()
