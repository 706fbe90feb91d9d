"""Record the events of a simulation, to print as a table and hash for comparison."""

import hashlib
from collections import deque
from dataclasses import dataclass

MAX_LINES = 4000
"""Lines kept for printing; the fingerprint covers all lines."""


@dataclass(frozen=True, slots=True)
class Line:
    """One event at `at` simulated seconds; `node` is empty for global events."""

    at: float
    node: str
    text: str

    def __str__(self) -> str:
        """Return the line of the table."""
        return f"{self.at:10.4f}  {self.node:<4}  {self.text}"


class Trace:
    """Collects the lines of a run."""

    def __init__(self) -> None:
        self._lines: deque[Line] = deque(maxlen=MAX_LINES)
        self._sum = hashlib.sha256()
        self.count = 0

    def add(self, at: float, node: str, text: str) -> None:
        """Add a line."""
        line = Line(at, node, text)
        self._lines.append(line)
        self._sum.update(f"{line}\n".encode())
        self.count += 1

    @property
    def fingerprint(self) -> str:
        """The SHA-256 hash of all lines."""
        return self._sum.hexdigest()

    def lines(self) -> list[str]:
        """Return the table: a header, then the newest lines."""
        left_out = self.count - len(self._lines)
        head = [f"{'seconds':>10}  node  event"]
        if left_out:
            head.append(f"{'':10}        ({left_out} earlier lines left out)")
        return [*head, *(str(each) for each in self._lines)]
