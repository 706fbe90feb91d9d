"""Measure the CPU time and peak memory of a process."""

import os
import resource
import subprocess
from dataclasses import dataclass
from pathlib import Path

_TICKS = os.sysconf("SC_CLK_TCK")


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

    `limit` is in CPU seconds. The reported peak memory is at least that of the parent.
    """
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as child:
        resource.prlimit(child.pid, resource.RLIMIT_CPU, (limit, limit))
        assert child.stdout is not None
        output = child.stdout.read()
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
    if child.returncode not in good:
        return None
    return Cost(used.ru_utime + used.ru_stime, used.ru_maxrss / 1024, output)


def cpu_of_children(pid: int) -> float:
    """Return the CPU seconds of all children that `pid` has waited for."""
    words = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(int(each) for each in words[13:15]) / _TICKS
