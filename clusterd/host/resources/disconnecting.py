"""End a server's service at once, but let it save its data. Never sleeps.

SIGSTOP ends the service as promptly as a kill. The sockets are then shut down from
outside, so that it can neither accept a client nor answer one when it continues, and
SIGTERM makes it save and exit.

Sources: pidfd_getfd(2), shutdown(2).
"""

import contextlib
import errno
import os
import signal
import socket
from collections.abc import Callable, Collection
from itertools import chain, product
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
    found = chain(
        (pid for each in groups for pid in cgroup_members(each)),
        filter(owners.instance_of, procfs.pids()),
    )
    with contextlib.ExitStack() as stack:
        pidfds: dict[int, int] = {}
        for pid in (e for e in found if e != os.getpid() and e not in pidfds):
            with contextlib.suppress(ProcessLookupError):
                pidfds[pid] = os.pidfd_open(pid)
                stack.callback(os.close, pidfds[pid])
                signal.pidfd_send_signal(pidfds[pid], signal.SIGSTOP)
        done: set[str] = set()  # A forked child has the same sockets.
        # Twice, because a system call that accepts a client may have been under way.
        for pid, pidfd in (*pidfds.items(), *pidfds.items()):
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                _shut_down_all(pid, pidfd, done, has_time)
        for number, pidfd in product((signal.SIGTERM, signal.SIGCONT), pidfds.values()):
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(pidfd, number)


def _shut_down_all(
    pid: int, pidfd: int, done: set[str], has_time: Callable[[], bool]
) -> None:
    for number in os.listdir(f"/proc/{pid}/fd"):  # noqa: PTH208  # For each client.
        if not has_time():
            raise OSError(f"process {pid} was not disconnected in time")
        try:
            # Closing the copy of a file's descriptor could wait for its disk.
            target = os.readlink(f"/proc/{pid}/fd/{number}")  # noqa: PTH115  # As above.
            if target.startswith("socket:") and target not in done:
                _shut_down(pidfd_getfd(pidfd, int(number)))
                done.add(target)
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
