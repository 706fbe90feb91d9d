"""Record running agents, to kill them after a crash of the process that started them.

An agent never runs unrecorded. Before an exec, the runner records a random mark and
puts it in the agent's environment. A fork, whose new environment is not visible in
/proc, records its own pid before it starts. The record is removed when the agent exits.
The result of an orphaned agent is lost, and the agent must be dead before the recovery
of its resource starts.
"""

import contextlib
import os
import secrets
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

from clusterd.host import procfs
from clusterd.host.interpreter import interpreter_arguments
from clusterd.host.process import process_start_time

MARK = "CLUSTERD_AGENT_MARK"
"""The environment variable that carries the mark."""
_FORMER_MARK = "CLUSTERD_RUN"
"""That of a predecessor before 0.3.0."""


def create_mark(directory: Path) -> str:
    """Record an agent that is about to be executed; return its mark."""
    name = f"run-{secrets.token_hex(8)}"
    (directory / name).touch()
    return name


def record_pid(directory: Path, pid: int) -> None:
    """Record a running agent by its pid and start time. Raises OSError."""
    (directory / str(pid)).write_text(str(process_start_time(pid)), encoding="ascii")


def pid_recorder(directory: Path) -> Callable[[], None]:
    """Return the function with which a fork records itself; call before forking."""
    runner = os.getpid()

    def record() -> None:
        record_pid(directory, os.getpid())
        if os.getppid() != runner:  # The runner died; its successor may miss us.
            os._exit(127)

    return record


def remove_record(directory: Path, name: str) -> None:
    """Remove the record with this mark or pid."""
    (directory / name).unlink(missing_ok=True)


def kill_orphans(directory: Path, socket: Path | None = None) -> list[int]:
    """Kill the group of every recorded agent that still runs; return their pids.

    `socket` is that of the previous runner.
    """
    records = list(directory.iterdir())
    marks = {each.name for each in records if not each.name.isdigit()}
    ended = list(_find_marked(marks, socket)) if marks else []
    for file in records:
        started = file.read_text(encoding="ascii", errors="replace")
        pid = int(file.name) if file.name.isdigit() else 0
        if pid and started == str(process_start_time(pid)):
            ended.append(pid)
    for pid in ended:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGKILL)
    for file in records:
        file.unlink(missing_ok=True)
    return ended


def _find_marked(marks: set[str], socket: Path | None) -> Iterator[int]:
    """Yield the agents with one of these marks, but not services they started.

    An agent leads a process group but not a session. A daemonized service has its own
    session, and any other child is in the agent's group. An agent that hangs in its
    exec has no mark yet, and still has the runner's command line.
    """
    wanted = {f"{name}={e}".encode() for name in (MARK, _FORMER_MARK) for e in marks}
    for directory in Path("/proc").glob("[1-9]*"):
        pid = int(directory.name)
        with contextlib.suppress(OSError):
            variables = (directory / "environ").read_bytes().split(b"\0")
            leads = os.getpgid(pid) == pid and os.getsid(pid) != pid
            if leads and (
                not wanted.isdisjoint(variables) or _is_fork_of_runner(pid, socket)
            ):
                yield pid


def _is_fork_of_runner(pid: int, socket: Path | None) -> bool:
    if socket is None or pid == os.getpid() or procfs.is_in_child_namespace(pid):
        return False  # The runner of a node in a container has the same command line.
    words = interpreter_arguments(os.fsdecode(procfs.read(pid, "cmdline")).split("\0"))
    return words[:4] == ("-m", "clusterd.runner", "--socket", str(socket))
