"""Add the Linux system calls that a portable Python build leaves out.

Builds made against old headers, such as conda-forge's, lack `os.pidfd_open`,
`os.memfd_create` and `posix_spawn(setsid=True)` even on a kernel that has them.
Importing `clusterd` adds them to such a build. The standard library then calls them
too, so the signatures are its own. Every agent imports this module, so `ctypes` is
loaded only at the first call.
"""

import _signal  # type: ignore[import-not-found]  # `signal` would load `enum`.
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

_SYS_PIDFD_SEND_SIGNAL, _SYS_PIDFD_OPEN, _SYS_PIDFD_GETFD = 424, 434, 438
"""The same on all architectures except Alpha and MIPS."""
_P_PIDFD = 3
_MFD_CLOEXEC = 1
_ENOSYS = 38
_POSIX_SPAWN = os.posix_spawn
_FUNCTIONS: "dict[str, Any]" = {}


def pidfd_open(pid: int, flags: int = 0) -> int:
    """Return a descriptor that refers to a process. Raises OSError."""
    return _call("syscall", _SYS_PIDFD_OPEN, pid, flags)


def pidfd_getfd(pidfd: int, descriptor: int) -> int:
    """Return a copy of another process's descriptor. Raises OSError."""
    return _call("syscall", _SYS_PIDFD_GETFD, pidfd, descriptor, 0)


def pidfd_send_signal(
    pidfd: int, number: int, _siginfo: None = None, flags: int = 0
) -> None:
    """Signal the process that a descriptor refers to. Raises OSError."""
    _call("syscall", _SYS_PIDFD_SEND_SIGNAL, pidfd, number, 0, flags)


def memfd_create(name: str, flags: int = _MFD_CLOEXEC) -> int:
    """Return the descriptor of a new anonymous file. Raises OSError."""
    return _call("memfd_create", os.fsencode(name), flags)


def posix_spawn(
    path: str, argv: "Sequence[str]", env: "Mapping[str, str]", /, **options: "Any"
) -> int:
    """Spawn a process; for `setsid`, through the command of that name if necessary.

    The command replaces itself with the program, so the PID is the program's.
    """
    try:
        return _POSIX_SPAWN(path, [*argv], env, **options)
    except NotImplementedError:
        if not options.pop("setsid", False):
            raise
    return os.posix_spawnp("setsid", ["setsid", path, *argv[1:]], env, **options)


def add_missing() -> None:
    """Define each name that the standard library lacks."""
    vars(os).setdefault("pidfd_open", pidfd_open)
    vars(os).setdefault("P_PIDFD", _P_PIDFD)
    vars(os).setdefault("memfd_create", memfd_create)
    vars(os)["posix_spawn"] = posix_spawn
    # `signal` copies the names of `_signal` when it is imported.
    for module in (_signal, sys.modules.get("signal", _signal)):
        vars(module).setdefault("pidfd_send_signal", pidfd_send_signal)


def _call(name: str, *arguments: int | bytes) -> int:
    """Call a function of the C library. Raises OSError."""
    try:
        import ctypes  # noqa: PLC0415
    except MemoryError:
        # From Python 3.15, importing `subprocess` tries `pidfd_open`, also in a unit
        # with `MemoryDenyWriteExecute`. It then does without.
        raise OSError(_ENOSYS, "ctypes cannot allocate executable memory") from None

    if (function := _FUNCTIONS.get(name)) is None:
        function = _FUNCTIONS[name] = ctypes.CDLL(None, use_errno=True)[name]
    result: int = function(
        *(ctypes.c_long(e) if isinstance(e, int) else e for e in arguments)
    )
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
