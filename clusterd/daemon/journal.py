"""Notes become structured log lines: one line an event, `key=value` at its end.

Written straight to stderr: a change brings a line or two on every node, and most of
what `logging` does for a line is to ask who wrote it.
"""

import sys
import time
from contextlib import suppress
from dataclasses import dataclass

from clusterd.host.clock import wall_time
from clusterd.model.note import Level, Note

# systemd reads the priority from such a prefix when stderr is the journal.
_PRIORITY = {
    Level.DEBUG: "<7>",
    Level.INFO: "<6>",
    Level.NOTICE: "<5>",
    Level.WARNING: "<4>",
    Level.ERROR: "<3>",
}


@dataclass(slots=True)
class _Settings:
    """What is written, and what begins a line."""

    min_level: Level = Level.INFO
    for_journal: bool = False


_SETTINGS = _Settings()


def configure(level: str, *, for_journal: bool) -> None:
    """Write notes of `level` and above from now on."""
    _SETTINGS.min_level, _SETTINGS.for_journal = Level[level.upper()], for_journal


def log(note: Note) -> None:
    """Write one note: `2026-01-31T12:00:00.123 notice node-lost: n1 is lost key=value`.

    The journal adds time and priority by itself.
    """
    if note.level < _SETTINGS.min_level:
        return
    fields = "".join(f" {key}={value}" for key, value in note.fields.items())
    # A line is a line: what agents print must not forge another one.
    text = note.text.replace("\n", "\\n")
    head = _PRIORITY[note.level] if _SETTINGS.for_journal else _stamp(note.level)
    with suppress(OSError, ValueError):  # Whoever reads it may be gone; we go on.
        sys.stderr.write(f"{head}{note.name}: {text}{fields}\n")


def _stamp(level: Level) -> str:
    now = wall_time()
    when = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(now))
    return f"{when}.{int(now % 1 * 1000):03d} {level.name.lower()} "
