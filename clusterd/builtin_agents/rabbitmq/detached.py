"""Start a program that serves the whole machine, and so belongs to no resource.

What an agent starts is its resource's, and ends with it. That is known by the cgroup,
by a name in the environment, and by how late timers may be: all are left here.
"""

import contextlib
import os

from clusterd.ocf.attempt import attempt
from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

_USUAL_SLACK = "50000"
"""Nanoseconds, what the kernel gives to the first process."""


def start_detached(
    argv: "Sequence[str]", environment: "Mapping[str, str]", seconds: float
) -> str:
    """Run a program that goes to the background; return what went wrong, if anything.

    `environment` is all that it gets.
    """

    def become() -> None:
        _leave()
        os.execvpe(argv[0], [*argv], environment)  # noqa: S606  # No shell, on purpose.

    return attempt(become, seconds)


def _leave() -> None:
    """Move to the cgroup above, where the kernel permits, and forget the slack."""
    _write("/proc/self/timerslack_ns", _USUAL_SLACK)
    lines = read_text("/proc/self/cgroup").splitlines()
    own = next((line[3:] for line in lines if line.startswith("0::")), "")
    mounts = (line.split() for line in read_text("/proc/self/mounts").splitlines())
    root = next((words[1] for words in mounts if words[2] == "cgroup2"), "")
    _write(f"{root}{own.rpartition('/')[0]}/cgroup.procs", "0")


def _write(path: str, text: str) -> None:
    with contextlib.suppress(OSError), open(path, "w", encoding="ascii") as file:  # noqa: PTH123  # pathlib costs 9 ms.
        file.write(text)
