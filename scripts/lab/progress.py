"""Progress display for the demo and the storm: a result table and a status line.

On a terminal it is redrawn live; otherwise each step prints a line. With `--json` it
goes to stderr.
"""

import sys
import time
from dataclasses import dataclass
from types import TracebackType

from rich.console import Console, Group
from rich.live import Live
from rich.spinner import Spinner
from rich.table import Table
from rich.text import Text

PIPE_WIDTH = 140


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """One table row; `is_bad` highlights a failure."""

    cells: tuple[str, ...]
    is_bad: bool


class Screen:
    """Shows progress; use it as a context manager."""

    def __init__(self, head: tuple[str, ...], *, on_stderr: bool) -> None:
        stream = sys.stderr if on_stderr else sys.stdout
        width = None if stream.isatty() else PIPE_WIDTH
        self._console = Console(file=stream, width=width, highlight=False)
        self._head = head
        self._rows: list[Row] = []
        self._doing = ""
        self._began = time.monotonic()
        self._live: Live | None = None

    def __enter__(self) -> "Screen":
        if self._console.is_terminal:
            self._live = Live(
                self._render(), console=self._console, refresh_per_second=4
            )
            self._live.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._doing = ""
        if self._live is not None:
            self._live.update(self._render())
            self._live.stop()
        elif self._rows:
            self._console.print(self._table())

    def doing(self, text: str) -> None:
        """Set the status line."""
        if text == self._doing:
            return
        self._doing = text
        if self._live is not None:
            self._live.update(self._render())
        elif text:
            age = time.monotonic() - self._began
            self._console.print(Text(f"{age:6.1f} s  {text}"))

    def add(self, row: Row) -> None:
        """Add a line to the table."""
        self._rows.append(row)
        if self._live is not None:
            self._live.update(self._render())

    def say(self, text: str) -> None:
        """Print a permanent line."""
        self._console.print(Text(text), soft_wrap=True)  # Links stay on one line.

    def _render(self) -> Group:
        parts: list[Table | Spinner] = []
        if self._rows:
            parts.append(self._table())
        if self._doing:
            parts.append(Spinner("dots", Text(self._doing)))
        return Group(*parts)

    def _table(self) -> Table:
        table = Table(show_lines=True)
        for number, title in enumerate(self._head):
            is_number = 0 < number < len(self._head) - 1
            table.add_column(
                title, justify="right" if is_number else "left", vertical="top"
            )
        for row in self._rows:
            style = "bold red" if row.is_bad else ""
            table.add_row(*(Text(cell) for cell in row.cells), style=style)
        return table
