"""Start a service process that outlives the agent.

The process gets its own session, no standard input, a log file, a minimal environment
and no inherited descriptors. If it kept the agent's pipes, the runner would wait for
them, and a later write to them would kill it.
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import errno
import fcntl
import os
import resource
import signal

from clusterd.ocf.background import in_background
from clusterd.ocf.call import Call
from clusterd.ocf.connection import is_answered_unix
from clusterd.ocf.faults import (
    BadArguments,
    Failed,
    NoPermission,
    NotConfigured,
    NotInstalled,
)
from clusterd.ocf.parent import stand_by
from clusterd.ocf.process import Process, forget, last_with, markers, remember
from clusterd.ocf.safe_files import (
    check_path,
    make_directories,
    open_file,
    replace_file,
)
from clusterd.ocf.termination import kill_parent
from clusterd.ocf.which import SEARCH, find_program

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import NoReturn

JOURNAL = "journal"
_JOURNAL_SOCKET = "/run/systemd/journal/stdout"
_INHERITED = ("LC_ALL", "LANG", "TZ", "LD_LIBRARY_PATH")
_UNLIMITED = ("unlimited", "infinity")


class Launch:
    """The command line, user, environment and limits of a process to start.

    `log` receives stdout and stderr: a file to append to, or `journal` for the systemd
    journal, tagged with the resource name. `environment` extends the minimal one.
    `user` defaults to the agent's and `group` to the user's. `limits` maps `RLIMIT_*`
    names to soft and hard values. Set `pidfile` for a program that daemonizes.
    """

    def __init__(
        self,
        argv: "Sequence[str]",
        *,
        environment: "Mapping[str, str] | None" = None,
        directory: str = "/",
        user: str = "",
        group: str = "",
        umask: int = 0o022,
        limits: "Mapping[str, tuple[int, int]] | None" = None,
        log: str = "/dev/null",
    ) -> None:
        self.argv = tuple(argv)
        self.environment = dict(environment or {})
        self.directory = directory
        self.user = user
        self.group = group
        self.umask = umask
        self.limits = dict(limits or {})
        self.log = log
        self.pidfile = ""


def launch(call: Call, what: Launch) -> Process:
    """Start the process and return it after the exec; it may already have exited.

    The program runs only once the process is recorded, so a stop finds it even if the
    runner kills the agent now. Raises an `AgentFault` if the program, user or
    directory is missing.
    """
    program = find_program(what.argv[0])
    if program is None:
        raise NotInstalled(f"executable `{what.argv[0]}` not found")
    environment = _environment(call, what)
    account = owner(what.user, what.group)
    read_end, status_pipe = os.pipe()  # Closed by exec; only errors follow the pid.
    recorded_pipe, write_end = os.pipe()

    def be_parent() -> None:
        if _fork_recorded(status_pipe, recorded_pipe):
            _exec_child(program, what, environment, account, status_pipe, call)
        stand_by(call)

    in_background(be_parent, keep=(status_pipe, recorded_pipe))
    os.close(status_pipe)
    os.close(recorded_pipe)
    with os.fdopen(read_end) as status, os.fdopen(write_end, "wb", 0) as recorded:
        pid = status.readline()
        process = last_with(int(pid)) if pid else None
        if process is None:
            raise Failed(f"cannot fork a process for `{what.argv[0]}`")
        remember(call, process)
        recorded.write(b"\n")
        failure = status.read()
    if failure:
        kill_parent(process, call)
        forget(call)
        raise _parse_failure(failure)
    return process


def has_journal() -> bool:
    """Return whether the systemd journal accepts a process's output."""
    return is_answered_unix(_JOURNAL_SOCKET, 1.0)


def make_folder(path: str, user: str) -> None:
    """Create a directory owned by `user`, unless it exists.

    `/run` is empty after a boot, and no systemd unit creates the service's directories
    there. Raises BadArguments if the user does not exist.
    """
    if os.path.isdir(path):  # noqa: PTH112  # pathlib costs 9 ms.
        check_path(path)
    else:
        make_directories(path, owner=_ids(user))


def write_secret(path: str, text: str, user: str) -> None:
    """Write a file that only this user may read."""
    replace_file(path, text, mode=0o400, owner=_ids(user))


def _ids(user: str) -> tuple[int, int] | None:
    account = owner(user)
    return None if account is None else account[1:]


def _environment(call: Call, what: Launch) -> dict[str, str]:
    inherited = {
        name: value for name, value in os.environ.items() if name in _INHERITED
    }
    path = {"PATH": os.environ.get("PATH", "") or SEARCH}
    return path | inherited | what.environment | markers(call)


def owner(user: str, group: str = "") -> tuple[str, int, int] | None:
    """Return the name, uid and gid to switch to; None if no switch is needed.

    Raises BadArguments if the user or group does not exist.
    """
    if not user and not group:
        return None
    import grp  # noqa: PLC0415  # Only for a resource with a user.
    import pwd  # noqa: PLC0415  # As above.

    user = user or str(os.getuid())
    try:
        entry = pwd.getpwuid(int(user)) if user.isdigit() else pwd.getpwnam(user)
    except KeyError:
        raise BadArguments(f"user `{user}` does not exist on this node") from None
    gid = entry.pw_gid
    try:
        if group:
            gid = int(group) if group.isdigit() else grp.getgrnam(group).gr_gid
    except KeyError:
        raise BadArguments(f"group `{group}` does not exist on this node") from None
    if (entry.pw_uid, gid) == (os.getuid(), os.getgid()):
        return None
    return entry.pw_name, entry.pw_uid, gid


def _fork_recorded(status_pipe: int, recorded_pipe: int) -> bool:
    """Fork a session leader; return True in it once the agent has recorded it.

    The parent returns False and must exec. If the agent is gone, both processes exit.
    """
    parent = os.getpid()
    parent_pipe, closed_by_exec = os.pipe()
    if os.fork():
        return False
    os.close(closed_by_exec)
    os.read(parent_pipe, 1)  # A stop recognizes the parent only after its exec.
    os.setsid()
    try:
        os.write(status_pipe, f"{os.getpid()}\n".encode())
        is_recorded = bool(os.read(recorded_pipe, 1))
    except BrokenPipeError:
        is_recorded = False
    if not is_recorded:
        if os.getppid() == parent:
            os.kill(parent, signal.SIGKILL)
        os._exit(127)
    return True


def _exec_child(
    program: str,
    what: Launch,
    environment: dict[str, str],
    account: tuple[str, int, int] | None,
    status_pipe: int,
    call: Call,
) -> "NoReturn":
    """Prepare the forked child and exec the program; report errors on the pipe."""
    step = f"cannot write to log file `{what.log}`"
    try:
        status_pipe = _redirect(_open_log(what.log, call.instance), status_pipe)
        _default_signals()
        for name, limit in what.limits.items():
            step = f"cannot set limit `{name}`"
            resource.setrlimit(getattr(resource, name), limit)
        if account is not None:
            step = f"cannot switch to user `{account[0]}`"
            os.initgroups(account[0], account[2])
            os.setgid(account[2])
            os.setuid(account[1])
            search = filter(_may_search, environment["PATH"].split(":"))
            environment = {**environment, "PATH": ":".join(search) or SEARCH}
        step = f"cannot enter directory `{what.directory}`"
        os.chdir(what.directory)
        os.umask(what.umask)
        step = f"cannot execute `{program}`"
        os.execve(program, what.argv, environment)  # noqa: S606  # No shell, on purpose.
    except OSError as error:
        os.write(status_pipe, f"{error.errno} {step}: {error.strerror}".encode())
    except ValueError as error:  # A limit that only the superuser may raise.
        os.write(status_pipe, f"{errno.EPERM} {step}: {error}".encode())
    finally:
        os._exit(127)


def _may_search(directory: str) -> bool:
    """Tell whether this user may search it; if not, it would hide `not found`."""
    try:
        os.stat(f"{directory}/.")  # noqa: PTH116
    except OSError as error:
        return error.errno != errno.EACCES
    return True


def _open_log(log: str, name: str) -> int:
    if log != JOURNAL:
        return open_file(log, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o640)
    stream = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    stream.connect(_JOURNAL_SOCKET)
    # Header: identifier, no unit, priority `info` unless a line has a `<3>` prefix, no
    # forwarding. Source: sd_journal_stream_fd(3).
    stream.sendall(f"{name}\n\n6\n1\n0\n0\n0\n".encode())
    return stream.detach()


def _redirect(log: int, status_pipe: int) -> int:
    """Redirect descriptors 0 to 2 and close all others except the status pipe.

    Returns the pipe's new descriptor.
    """
    null = _dup_high(os.open("/dev/null", os.O_RDONLY))
    output = _dup_high(log)
    pipe = _dup_high(status_pipe)
    os.dup2(null, 0)
    os.dup2(output, 1)
    os.dup2(output, 2)
    os.dup2(pipe, 3, inheritable=False)
    os.closerange(4, os.sysconf("SC_OPEN_MAX"))
    return 3


def _dup_high(descriptor: int) -> int:
    """Duplicate a descriptor above 3; the agent may have started with 0 to 2 closed."""
    return fcntl.fcntl(descriptor, fcntl.F_DUPFD_CLOEXEC, 10)


def _default_signals() -> None:
    # Python ignores these signals, and exec preserves that.
    for name in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(name, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())


def _parse_failure(failure: str) -> Exception:
    number, _, message = failure.partition(" ")
    if number == "13":
        return NoPermission(message)
    return BadArguments(message)


def parse_limits(text: str) -> dict[str, tuple[int, int]]:
    """Parse `nofile=1024:65536 core=0` into soft and hard limits by RLIMIT_* name.

    A single value sets both. Raises NotConfigured.
    """
    limits = {}
    for word in text.split():
        name, _, value = word.partition("=")
        soft, mark, hard = value.partition(":")
        try:
            constant = _constant(name)
            limits[constant] = (_number(soft), _number(hard if mark else soft))
        except ValueError:
            raise NotConfigured(
                f"parameter `limits`: `{word}` is not a limit such as nofile=65536, "
                "core=unlimited or nproc=100:200"
            ) from None
    return limits


def _constant(name: str) -> str:
    constant = f"RLIMIT_{name.upper()}"
    if not hasattr(resource, constant):
        raise ValueError(name)
    return constant


def _number(text: str) -> int:
    return resource.RLIM_INFINITY if text in _UNLIMITED else int(text)
