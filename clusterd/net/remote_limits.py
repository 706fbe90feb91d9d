"""Rate limits for remote members: on their traffic, and on log lines about them."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from clusterd.model.note import Note

RATE = 100.0
"""Units per second for one remote member. A frame costs 1, plus 1 per KiB."""
BURST = 1000.0
CONNECT_COST = 50.0
CALL_COST = 20.0
"""For the blocklist, which has buckets of its own: 5 calls a second, or 50 at once."""
DEBT_MAX = 60.0
"""Seconds for which a remote member can be locked out."""

NOTES_PER_INTERVAL = 10
NOTE_INTERVAL = 60.0


def frame_cost(size: int) -> float:
    """Return the cost of a frame of `size` bytes."""
    return 1 + size / 1024


@dataclass(slots=True)
class TokenBucket:
    """One remote member's allowance of `RATE` units per second, up to `BURST`."""

    _full_at: float = 0.0

    def charge(self, cost: float, now: float) -> float:
        """Take `cost` units; return the seconds until the bucket is out of debt."""
        full_at = max(self._full_at, now) + cost / RATE
        self._full_at = min(full_at, now + BURST / RATE + DEBT_MAX)
        return max(0.0, self._full_at - now - BURST / RATE)


class LimitedLog:
    """Passes on a few different notes per interval, and counts the others."""

    def __init__(self, log: Callable[[Note], None], clock: Callable[[], float]) -> None:
        self._log = log
        self._clock = clock
        self._interval_end = 0.0
        self._logged: set[str] = set()
        self._suppressed = 0

    def __call__(self, note: Note) -> None:
        """Log the note, unless it is a repetition or the limit is reached."""
        now = self._clock()
        if now >= self._interval_end:
            self._interval_end, self._logged = now + NOTE_INTERVAL, set()
        if note.text in self._logged:
            return
        if len(self._logged) >= NOTES_PER_INTERVAL:
            self._suppressed += 1
            return
        self._logged.add(note.text)
        if self._suppressed:
            count, self._suppressed = self._suppressed, 0
            text = f"{note.text} ({count} messages about remote members were dropped)"
            note = replace(note, text=text)
        self._log(note)
