"""What the runner is told when it is started; fixed for its whole life."""

import contextlib
import json
import os
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from clusterd.host.files import write_atomically
from clusterd.host.secret_files import SECRETS_DIRECTORY

_SAVED = "settings.json"
_SAVED_PATHS = ("scratch", "guard", "cgroup", "tools", "secrets")


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Paths of one runner. Two nodes on one machine need different ones.

    `guard`: the guard's socket, told to leased runs. `cgroup`: a writable cgroup
    v2 folder, None if there is none. `scratch`: HA_RSCTMP, state of agents that
    a reboot must forget. `warm`: package that Python agents find imported; empty
    for none. `tools`: folder of the helper commands agents call (`crm_attribute`
    and the like), first in their PATH. `secrets`: see `confidential`. `lone`: it serves
    one connection, and ends with it, and with it all that runs.
    """

    socket: Path
    scratch: Path = Path("/run/resource-agents")
    guard: Path | None = None
    cgroup: Path | None = None
    warm: str = "clusterd.ocf"
    tools: Path | None = None
    secrets: Path = SECRETS_DIRECTORY
    lone: bool = False
    patience: float = 600.0
    """Seconds without a daemon, and with nothing to do, after which it ends."""

    @property
    def directory(self) -> Path:
        """For what must outlive this process; beside the socket, as private as it."""
        return self.socket.with_suffix(".d")

    def create_directories(self) -> None:
        """Create what is missing; raises OSError with the path if it cannot."""
        for directory in (self.runs, self.watch):
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.scratch.mkdir(mode=0o755, parents=True, exist_ok=True)

    def save(self) -> None:
        """Write the settings for the teardown, which calls agents in the same way."""
        paths = {n: str(p) for n in _SAVED_PATHS if (p := getattr(self, n)) is not None}
        content = json.dumps({"warm": self.warm, "paths": paths}).encode()
        write_atomically(self.directory / _SAVED, content, durable=False)

    @classmethod
    def saved_beside(cls, guard: Path, *, socket: Path) -> "Settings":
        """Return the settings of the runner beside `guard`, with another socket."""
        saved = json.loads((guard.with_name("runner.d") / _SAVED).read_bytes())
        paths: dict[str, Any] = {n: Path(p) for n, p in saved["paths"].items()}
        return cls(socket=socket, warm=saved["warm"], **paths)

    @property
    def runs(self) -> Path:
        """One file per agent under way, named by its pid."""
        return self.directory / "runs"

    @property
    def watch(self) -> Path:
        """One file of pids per watched instance."""
        return self.directory / "watch"


def reset_process_attributes() -> None:
    """Shed what the daemon has and agents must not: priority, protection, folder.

    And what whoever started us may have set to be ignored: an exec would keep it.
    """
    os.chdir("/")
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for number in (signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        os.setpriority(os.PRIO_PROCESS, 0, 0)
        Path("/proc/self/oom_score_adj").write_text("0", encoding="ascii")
