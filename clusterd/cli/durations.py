"""Parse and format durations and times of day."""

import math
import re
import time
from collections.abc import Callable
from typing import TypeAlias

from clusterd.analysis.durations import DAY, HOUR, MINUTE, format_seconds, format_span
from clusterd.model.durations import is_number, parse_seconds

__all__ = [
    "DAY",
    "Calendar",
    "format_clock",
    "format_seconds",
    "format_span",
    "format_timestamp",
    "parse_duration",
    "parse_future",
    "parse_past",
]

Calendar: TypeAlias = Callable[[float], time.struct_time]
"""Converts a Unix timestamp to a date: `time.localtime`, or `time.gmtime` in tests."""

_TIME = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?")


def parse_duration(text: str) -> float:
    """Parse `2h`, `1d12h`, `90s` or a bare number into seconds.

    Raises ValueError with a message for the user.
    """
    seconds = float(text) if is_number(text) else parse_seconds(text)
    if not math.isfinite(seconds):
        raise ValueError(f"duration `{text[:20]}...` is too long")
    return seconds


def parse_future(text: str, now_wall: float, calendar: Calendar) -> float:
    """Return the timestamp of the next `06:00`, or of `now_wall` plus a duration.

    Raises ValueError with a message for the user.
    """
    match = _TIME.fullmatch(text.strip())
    if match is None:
        if ":" in text:
            raise ValueError(f"invalid time of day `{text}`; examples: 06:00, 18:30")
        return now_wall + parse_duration(text)
    target = int(match[1]) * HOUR + int(match[2]) * MINUTE + int(match[3] or 0)
    today = calendar(now_wall)
    passed = today.tm_hour * HOUR + today.tm_min * MINUTE + today.tm_sec
    ahead = target - passed
    return float(int(now_wall)) + (ahead if ahead > 0 else ahead + DAY)


def parse_past(text: str, now_wall: float, calendar: Calendar) -> float:
    """Return the timestamp of the last `06:00`, or of `now_wall` minus a duration.

    Raises ValueError with a message for the user.
    """
    if _TIME.fullmatch(text.strip()) is None:
        return now_wall - parse_duration(text)
    return parse_future(text, now_wall, calendar) - DAY


def format_clock(wall: float, now_wall: float, calendar: Calendar) -> str:
    """Format as `09:41`, with the date if it is 12 hours or more from now."""
    form = "%H:%M" if abs(now_wall - wall) < DAY / 2 else "%Y-%m-%d %H:%M"
    return time.strftime(form, calendar(wall))


def format_timestamp(wall: float, calendar: Calendar) -> str:
    """Format as `2026-03-01 09:41:07`."""
    return time.strftime("%Y-%m-%d %H:%M:%S", calendar(wall))
