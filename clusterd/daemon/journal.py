"""Write structured log lines: one line per event, ending in `key=value` fields.

Lines go straight to stderr. Every change logs on every node, and `logging` would spend
most of its time per line on finding the caller.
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
    min_level: Level = Level.INFO
    for_journal: bool = False


_SETTINGS = _Settings()


def configure(level: str, *, for_journal: bool) -> None:
    """Set the lowest level to log, and whether stderr is the systemd journal."""
    _SETTINGS.min_level, _SETTINGS.for_journal = Level[level.upper()], for_journal


def log(note: Note) -> None:
    """Log a note: `2026-01-31T12:00:00.123 notice node-lost: n1 is lost key=value`.

    For the journal, a priority prefix replaces the time and the level.
    """
    if note.level < _SETTINGS.min_level:
        return
    fields = "".join(f" {key}={value}" for key, value in note.fields.items())
    text = _escape(f"{note.name}: {note.text}{fields}")
    head = _PRIORITY[note.level] if _SETTINGS.for_journal else _stamp(note.level)
    with suppress(OSError, ValueError):  # A closed stderr is not fatal.
        sys.stderr.write(f"{head}{text}\n")


def _escape(text: str) -> str:
    """Escape control characters, which could forge a line or drive a terminal."""
    if text.isprintable():
        return text
    return "".join(each if each.isprintable() else ascii(each)[1:-1] for each in text)


def _stamp(level: Level) -> str:
    now = wall_time()
    when = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(now))
    return f"{when}.{int(now % 1 * 1000):03d} {level.name.lower()} "
