"""Cgroups that become empty: the last process of a resource is gone (D7).

So an agent need not say what it has started. The kernel tells it as urgent news of the
file `cgroup.events`, which is readable all the time: hence an epoll of its own.
"""

import os
import select
from collections.abc import Callable
from pathlib import Path

from clusterd.host.process import file_name


class CgroupEvents:
    """Tells once for each instance that is watched."""

    def __init__(self, cgroups: Path, on_empty: Callable[[str], None]) -> None:
        self._cgroups = cgroups
        self._on_empty = on_empty
        self._epoll = select.epoll()
        self._files: dict[str, int] = {}

    @property
    def is_watching(self) -> bool:
        """Tell whether there is any resource whose end would be told."""
        return bool(self._files)

    def fileno(self) -> int:
        """Return the descriptor, readable when there is something to `read`."""
        return self._epoll.fileno()

    def watch(self, instance: str) -> bool:
        """Tell when its cgroup becomes empty; False if there is none, or it is."""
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
        """Tell no more about this instance."""
        file = self._files.pop(instance, None)
        if file is not None:
            self._epoll.unregister(file)
            os.close(file)

    def read(self) -> None:
        """Take in what happened; never waits."""
        changed = {file for file, _ in self._epoll.poll(0)}
        for instance, file in list(self._files.items()):
            if file in changed and _is_empty(file):
                self.forget(instance)
                self._on_empty(instance)


def _is_empty(file: int) -> bool:
    """Read the file, which also makes its news old."""
    try:
        return b"populated 0" in os.pread(file, 256, 0)
    except OSError:  # The cgroup has been removed.
        return True
