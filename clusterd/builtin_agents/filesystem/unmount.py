"""Take a file system away for certain: from the directory, and from its device."""

import errno
import os
import time

from clusterd.builtin_agents.filesystem.mount_users import (
    find_kernel_users,
    find_namespace_users,
    find_users,
)
from clusterd.builtin_agents.filesystem.mounts import Mount, all_mounts
from clusterd.ocf.attempt import attempt
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import Process, pids
from clusterd.ocf.termination import send_signal, wait_for_exit

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

# Shares of the runner's limit: for one `umount`, and kept back for what follows.
_FOR_UMOUNT, _FOR_THE_REST = 0.25, 0.4
_STEP = 0.02
"""Seconds between two looks at a device: nothing tells when it is free."""


class Unmounter:
    """What a stop may do to whoever is in the way.

    `users`: `kill` them by these signals, `delay` seconds apart, the last one again
    and again; `wait` for their end; or `fail`.
    """

    def __init__(
        self, call: Call, *, users: str, signals: "Sequence[str]", delay: float
    ) -> None:
        self._call = call
        self._users = users
        self._signals = signals
        self._delay = delay

    def unmount(self, mount: Mount, *, force: bool, lazy: bool) -> None:
        """Unmount it; raises Failed that says who is in the way.

        `force` gives up what a dead server has not answered; `lazy` only hides it from
        those who come.
        """
        directory = mount.directory
        complaint = self._insist(
            lambda: self._umount(directory), lambda: find_users(mount)
        )
        if complaint and force:
            log_warning(f"giving up what {directory} has not answered: {complaint}")
            complaint = self._force(directory)
        if complaint and lazy:
            log_warning(f"detaching {directory}: {complaint}")
            complaint = self._umount("--internal-only", "--lazy", directory)
        if complaint:
            raise Failed(f"cannot unmount {directory}: {complaint}{_who(mount)}")

    def release(self, number: str, device: str) -> None:
        """Return when no file system has a device: another node may mount it then.

        `number`: its major:minor. Containers that began while it was mounted may keep
        it. Raises Failed.
        """
        if any(each.device == number for each in all_mounts()):
            return  # A subvolume that is mounted as well: somebody else's business.
        if self._insist(
            lambda: self._await_free(device), lambda: find_namespace_users(number)
        ):
            keepers = find_namespace_users(number)
            by = f" by {pids(keepers[:10])}" if keepers else ""
            raise Failed(f"{device} is unmounted here, but still in use{by}")

    def _insist(
        self, work: "Callable[[], str]", find: "Callable[[], list[Process]]"
    ) -> str:
        """Repeat `work` while somebody is in its way; return its last complaint.

        At once after each signal: who was ended may be started again by others.
        """
        signals = list(self._signals)
        reserve = self._call.timeout * _FOR_THE_REST
        while complaint := work():
            left = self._call.remaining(reserve=reserve)
            if not left or self._users == "fail":
                return complaint
            users = find()
            if not users:  # They have just gone, or it is nobody's fault.
                return work()
            if self._users == "wait":
                wait_for_exit(users, left)
                continue
            name = signals.pop(0) if len(signals) > 1 else signals[0]
            log_warning(f"the file system is in use: {name} to {pids(users)}")
            for each in users:
                send_signal(each, name)
            wait_for_exit(users, min(left, max(self._delay, _STEP)))
        return ""

    def _force(self, directory: str) -> str:
        """Unmount by force; those who waited for an answer need a moment to leave."""
        until = time.monotonic() + self._delay
        while complaint := self._umount("--internal-only", "--force", directory):
            if time.monotonic() > until:
                break
            time.sleep(_STEP)
        return complaint

    def _umount(self, *words: str) -> str:
        # The directory has the name the kernel gave it; to look it up may hang.
        command = ["umount", "--no-canonicalize", *words]
        share = self._call.timeout * _FOR_UMOUNT
        limit = min(share, self._call.remaining(reserve=1.0))
        return attempt(lambda: os.execvp(command[0], command), limit)  # noqa: S606  # No shell.

    def _await_free(self, device: str) -> str:
        seconds = self._call.timeout * _FOR_UMOUNT / 2
        limit = min(seconds, self._call.remaining(reserve=0.5))
        return attempt(lambda: _open_alone(device, limit), limit + 0.2)


def _open_alone(device: str, seconds: float) -> None:
    """Raise OSError if a file system has the device for longer than this."""
    until = time.monotonic() + seconds
    while True:
        try:
            os.close(os.open(device, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
        except OSError as fault:
            if fault.errno != errno.EBUSY:  # There is no device any more.
                return
            if time.monotonic() > until:
                raise
        else:
            return
        time.sleep(_STEP)


def _who(mount: Mount) -> str:
    """Say who keeps a mount busy."""
    users = find_users(mount)
    found = [pids(users[:10])] if users else []
    found += find_kernel_users(mount.directory)
    return f"; used by {' and '.join(found)}" if found else ""
