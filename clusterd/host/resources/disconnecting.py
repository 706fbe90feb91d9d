"""End a server's service at once, but let it save its data. Never sleeps.

Its sockets are shut down from outside, so that it can neither accept a client nor
answer one. SIGTERM then makes it save and exit.

Sources: pidfd_getfd(2), shutdown(2).
"""

import contextlib
import errno
import os
import signal
import socket
from collections.abc import Callable, Collection
from pathlib import Path

from clusterd.host import procfs
from clusterd.host.process import file_name
from clusterd.host.resources.cgroups import cgroup_members
from clusterd.host.resources.process_tracking import ProcessOwners, TimerSlacks
from clusterd.missing_syscalls import pidfd_getfd


def disconnect(
    instances: Collection[str],
    cgroups: Path | None,
    timer_slacks: TimerSlacks,
    has_time: Callable[[], bool],
) -> None:
    """Shut down the sockets of these instances' processes, and send them SIGTERM.

    These are the processes that `killing` would find. Raises OSError if a socket may
    still work; the caller must then kill them.
    """
    owners = ProcessOwners(instances, timer_slacks)
    groups = [cgroups / file_name(each) for each in instances] if cgroups else []
    members = {pid for each in groups for pid in cgroup_members(each)}
    for pid in procfs.pids():
        if pid == os.getpid() or not (pid in members or owners.instance_of(pid)):
            continue
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            pidfd = os.pidfd_open(pid)
            try:
                signal.pidfd_send_signal(pidfd, signal.SIGTERM)
                _shut_down_all(pid, pidfd, has_time)
                # A listener may have accepted a client during the first pass.
                _shut_down_all(pid, pidfd, has_time)
            finally:
                os.close(pidfd)


def _shut_down_all(pid: int, pidfd: int, has_time: Callable[[], bool]) -> None:
    for number in os.listdir(f"/proc/{pid}/fd"):  # noqa: PTH208  # For each client.
        if not has_time():
            raise OSError(f"process {pid} was not disconnected in time")
        try:
            # Closing the copy of a file's descriptor could wait for its disk.
            if os.readlink(f"/proc/{pid}/fd/{number}").startswith("socket:"):  # noqa: PTH115  # As above.
                _shut_down(pidfd_getfd(pidfd, int(number)))
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.EBADF, errno.ENOTSOCK):
                raise  # With those, the process has closed it meanwhile.


def _shut_down(descriptor: int) -> None:
    try:
        copy = socket.socket(fileno=descriptor)
    except OSError:
        os.close(descriptor)
        raise
    with copy:
        # A Unix socket without a name has no client, and may be shared with the runner.
        is_network = copy.family in (socket.AF_INET, socket.AF_INET6)
        if not is_network and not (
            copy.family == socket.AF_UNIX and copy.getsockname()
        ):
            return
        is_listener = copy.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN)
        try:
            copy.shutdown(socket.SHUT_RDWR)
        except OSError as error:
            if error.errno != errno.ENOTCONN:
                raise
        with contextlib.suppress(OSError):
            while is_listener:  # A Unix socket keeps the clients that were waiting.
                copy.accept()[0].close()
