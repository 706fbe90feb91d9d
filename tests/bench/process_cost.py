"""Measure the CPU time and peak memory of a process."""

import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

_TICKS = os.sysconf("SC_CLK_TCK")
_LAUNCHER = """
import resource, subprocess, sys
resource.setrlimit(resource.RLIMIT_CPU, (int(sys.argv[1]),) * 2)
status = subprocess.call(sys.argv[2:], stderr=subprocess.DEVNULL)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(status, used.ru_utime + used.ru_stime, used.ru_maxrss, file=sys.stderr)
"""
"""A small parent: a process inherits its parent's peak memory, even across `exec`."""


@dataclass(frozen=True, slots=True)
class Cost:
    """CPU seconds (user and system), peak memory and standard output."""

    seconds: float
    megabytes: float
    output: str


def cost_of(
    command: list[str], limit: int, *, good: tuple[int, ...] = (0,)
) -> Cost | None:
    """Run a command; return None if its status is not in `good` or it times out.

    `limit` is in CPU seconds.
    """
    done = subprocess.run(
        [sys.executable, "-S", "-c", _LAUNCHER, str(limit), *command],
        capture_output=True,
        text=True,
        check=True,
    )
    status, seconds, kibibytes = done.stderr.split()
    if int(status) not in good:
        return None
    return Cost(float(seconds), int(kibibytes) / 1024, done.stdout)


def cpu_of_children(pid: int) -> float:
    """Return the CPU seconds of all children that `pid` has waited for."""
    words = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(int(each) for each in words[13:15]) / _TICKS
