"""Count consecutive failed health checks, so that one slow check causes no restart."""

import os

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Degraded, Failed
from clusterd.ocf.process import read_text, remove

_HIGH_PRESSURE = 40.0


class Strikes:
    """The number of consecutive failed checks of this instance on this node.

    Each check level has its own count, so a passing shallow check does not reset the
    failures of a deep one. Use another `name` for an independent check.
    """

    def __init__(self, call: Call, name: str = "strikes") -> None:
        self._path = call.file(name)
        self._level = call.check_level
        self._is_check = call.action == "monitor"

    @property
    def count(self) -> int:
        """The highest number of consecutive failed checks at any level."""
        return max(self._counts().values(), default=0)

    def clear(self) -> None:
        """Reset the count after a passed check, a start or a stop."""
        counts = self._counts() if self._is_check else {}
        self._write({level: counts[level] for level in counts if level > self._level})

    def bad(self, what: str, *, allowed: int) -> Degraded | Failed:
        """Count a failed check and return the exception to raise.

        That is Degraded until the count reaches `allowed`, then Failed.
        """
        counts = self._counts()
        count = counts[self._level] = 1 + counts.get(self._level, 0)
        self._write(counts)
        if count >= allowed:
            return Failed(f"{what}{_in_a_row(count)}{load()}")
        return Degraded(f"{what} (check {count} of {allowed}){load()}")

    def _counts(self) -> dict[int, int]:
        """Return the count of each level; nothing from a damaged file."""
        lines = [line.split() for line in read_text(self._path).splitlines()]
        return {
            int(words[0]): int(words[1])
            for words in lines
            if len(words) == 2 and all(word.isdecimal() for word in words)
        }

    def _write(self, counts: dict[int, int]) -> None:
        if counts:
            lines = [f"{level} {count}\n" for level, count in counts.items()]
            write_file(self._path, "".join(lines))
        else:
            remove(self._path)


def load() -> str:
    """Describe high CPU, I/O or memory load as a message suffix; usually empty."""
    average, cores = os.getloadavg()[0], os.cpu_count() or 1
    found = f"; load {average:.1f} on {cores} cores" if average > 2 * cores else ""
    for resource in ("io", "memory"):
        share = pressure(read_text(f"/proc/pressure/{resource}"))
        if share > _HIGH_PRESSURE:
            found += (
                f"; high {resource} pressure (tasks stalled {share:.0f} % of the time)"
            )
    return found


def pressure(text: str) -> float:
    """Return the percentage of the last 10 s in which some task was stalled.

    `text` is a file of the kernel's Pressure Stall Information; 0 if it is empty.
    """
    words = dict(word.split("=") for word in text.partition("\n")[0].split()[1:])
    return float(words.get("avg10", 0))


def _in_a_row(count: int) -> str:
    return f" ({count} times in a row)" if count > 1 else ""
