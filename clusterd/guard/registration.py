"""Record which process is the guard, and how to start another one in its place.

`supervisor` reads the record. A guard removes it when it exits with nothing to enforce,
or hands over to a guard that is too old to write one.
"""

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.host.process import process_start_time

EXIT_ALREADY_RUNNING = 3
"""A guard's exit status if another one holds the socket's lock."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Registration:
    """A guard's process ID, its start time in clock ticks, and its options."""

    pid: int
    started: int
    arguments: Sequence[str]

    @property
    def is_running(self) -> bool:
        """Whether the process still exists."""
        return process_start_time(self.pid) == self.started


def register(socket: Path, arguments: Sequence[str]) -> None:
    """Record this process as the guard of `socket`. Raises OSError."""
    pid = os.getpid()
    started = process_start_time(pid) or 0
    own = Registration(pid=pid, started=started, arguments=list(arguments))
    write_atomically(_file(socket), json.dumps(asdict(own)).encode(), durable=False)


def unregister(socket: Path) -> None:
    """Remove the record, unless a successor has replaced it."""
    found = read_registration(socket)
    if found is not None and found.pid == os.getpid():
        with suppress(OSError):
            _file(socket).unlink()


def read_registration(socket: Path) -> Registration | None:
    """Return the record of the guard of `socket`; None if no guard should run."""
    try:
        found = json.loads(_file(socket).read_bytes())
        return Registration(
            pid=int(found["pid"]),
            started=int(found["started"]),
            arguments=[str(each) for each in found["arguments"]],
        )
    except (OSError, ValueError, KeyError, TypeError):
        return None


def _file(socket: Path) -> Path:
    return socket.with_name(f"{socket.name}.process")
