"""Agents that outlived a runner: ended before anything new is run.

There is no instant at which an agent runs unrecorded. Before one is executed, a mark
is recorded that its environment carries; a fork of the runner, whose environment
nobody can see, records its pid itself before it begins. The runner removes the record
after the exit. A new runner that finds one knows nothing of that agent's result (the
executor calls it lost), and the recovery it makes way for must not meet it at work.
"""

import contextlib
import os
import secrets
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

from clusterd.host.process import process_start_time

MARK = "CLUSTERD_RUN"
"""The variable that carries the mark."""


def create_mark(directory: Path) -> str:
    """Record an agent that is about to be executed; return its mark."""
    name = f"run-{secrets.token_hex(8)}"
    (directory / name).touch()
    return name


def pid_recorder(directory: Path) -> Callable[[], None]:
    """Return what the new process has to do first; to be called before the fork."""
    runner = os.getpid()

    def record() -> None:
        pid = os.getpid()
        (directory / str(pid)).write_text(
            str(process_start_time(pid)), encoding="ascii"
        )
        if os.getppid() != runner:  # It died just now, perhaps after the search below.
            os._exit(127)

    return record


def remove_record(directory: Path, name: str) -> None:
    """Remove a record: its mark, or the pid of a process that is gone."""
    (directory / name).unlink(missing_ok=True)


def kill_orphans(directory: Path) -> list[int]:
    """Kill the group of every recorded agent that still runs; return their pids."""
    records = list(directory.iterdir())
    marks = {each.name for each in records if not each.name.isdigit()}
    ended = list(_find_marked(marks)) if marks else []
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


def _find_marked(marks: set[str]) -> Iterator[int]:
    """Yield the agents with one of these marks, not the services they started.

    An agent leads its group in a session that is not its own; a service that was made
    independent has its own session, any other child is in the agent's group.
    """
    wanted = {f"{MARK}={each}".encode() for each in marks}
    for directory in Path("/proc").glob("[1-9]*"):
        pid = int(directory.name)
        with contextlib.suppress(OSError):
            variables = (directory / "environ").read_bytes().split(b"\0")
            leads = os.getpgid(pid) == pid and os.getsid(pid) != pid
            if leads and not wanted.isdisjoint(variables):
                yield pid
