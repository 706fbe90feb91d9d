"""Detect that a resource's last process has exited, from `cgroup.events`.

This works for agents that do not report their pids. The file is always readable and
signals changes with EPOLLPRI, so it needs its own epoll instance.
"""

import os
import select
from collections.abc import Callable
from pathlib import Path

from clusterd.host.process import file_name


class CgroupEvents:
    """Calls `on_empty` once when a watched instance's cgroup becomes empty."""

    def __init__(self, cgroups: Path, on_empty: Callable[[str], None]) -> None:
        self._cgroups = cgroups
        self._on_empty = on_empty
        self._epoll = select.epoll()
        self._files: dict[str, int] = {}

    @property
    def is_watching(self) -> bool:
        """Whether any cgroup is being watched."""
        return bool(self._files)

    def fileno(self) -> int:
        """Return the descriptor to poll; call `read` when it is readable."""
        return self._epoll.fileno()

    def watch(self, instance: str) -> bool:
        """Watch an instance's cgroup; return False if it is missing or empty."""
        self.forget(instance)
        path = self._cgroups / file_name(instance) / "cgroup.events"
        try:
            file = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            return False
        self._epoll.register(file, select.EPOLLPRI)
        self._files[instance] = file
        if _is_empty(file):
            self.forget(instance)
        return instance in self._files

    def forget(self, instance: str) -> None:
        """Stop watching this instance."""
        file = self._files.pop(instance, None)
        if file is not None:
            self._epoll.unregister(file)
            os.close(file)

    def read(self) -> None:
        """Process pending events without blocking."""
        changed = {file for file, _ in self._epoll.poll(0)}
        for instance, file in list(self._files.items()):
            if file in changed and _is_empty(file):
                self.forget(instance)
                self._on_empty(instance)


def _is_empty(file: int) -> bool:
    """Read `cgroup.events`, which also clears the pending event."""
    try:
        return b"populated 0" in os.pread(file, 256, 0)
    except OSError:  # The cgroup has been removed.
        return True
