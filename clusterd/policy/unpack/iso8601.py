"""Parse the ISO 8601 dates and durations that a CIB can contain.

Scheduler rules: INP-104, INP-13.
"""

import re
from calendar import monthrange
from collections.abc import Mapping
from datetime import UTC, date, datetime, timedelta

from clusterd.model.integers import clamped_int

_DAY = timedelta(days=1)
_DURATION = re.compile(r"P(?:\d+[YMWDHS]|T)+$", re.ASCII)
_DURATION_PART = re.compile(r"(\d+)([YMWDHS])|T", re.ASCII)
_DURATION_SECONDS = {
    "Y": 31_536_000,
    "M": 2_592_000,
    "W": 604_800,
    "D": 86_400,
    "H": 3600,
    "S": 1,
}
"""A year has 365 days here, a month 30."""
_MINUTE = 60
_CALENDAR = re.compile(r"(\d{4})-?(\d{2})-?(\d{2})$", re.ASCII)
_ORDINAL = re.compile(r"(\d{4})-?(\d{3})$", re.ASCII)
_WEEK = re.compile(r"(\d{4})-?W(\d{2})-?(\d)$", re.ASCII)
_TIME = re.compile(r"(\d{2})(?::?(\d{2})(?::?(\d{2}))?)?(?:[.,]\d+)?$", re.ASCII)
_ZONE = re.compile(r"\s*(?:(Z)|([+-])(\d{2}):?(\d{2})?)$", re.ASCII)


def parse_duration(text: str) -> int | None:
    """Parse `P1Y2M3DT4H5M6S` or `P2W` into seconds; None if it is invalid.

    `T` only distinguishes minutes from months, because Pacemaker also accepts `P10S`.
    """
    if _DURATION.match(text) is None:
        return None
    total = 0
    is_time = False
    for part in _DURATION_PART.finditer(text):
        if part[1] is None:
            is_time = True
        elif is_time and part[2] == "M":
            total += clamped_int(part[1]) * _MINUTE
        else:
            total += clamped_int(part[1]) * _DURATION_SECONDS[part[2]]
    return total


def parse_date(text: str, today: datetime | None = None) -> datetime | None:
    """Parse a date into UTC; None if it is invalid.

    A time without a date is taken to be on `today`. A missing time zone means UTC.
    """
    text = text.strip()
    if not text:
        return None
    if text == "epoch":
        return datetime(1970, 1, 1, tzinfo=UTC)
    day_text, time_text = _split(text)
    day = _day(day_text) if day_text else today and today.date()
    if day is None:
        return None
    start = datetime(day.year, day.month, day.day, tzinfo=UTC)
    return _at(start, time_text) if time_text else start


def plus_duration(start: datetime, duration: Mapping[str, str]) -> datetime | None:
    """Return `start` plus years, months, ... seconds, in that order (INP-102).

    None if a number is invalid or the result leaves the calendar.
    """
    try:
        amount = {name: int(duration.get(name, "0")) for name in _DURATION_UNITS}
        months = amount["years"] * 12 + amount["months"]
        return _plus_months(start, months) + timedelta(
            weeks=amount["weeks"],
            days=amount["days"],
            hours=amount["hours"],
            minutes=amount["minutes"],
            seconds=amount["seconds"],
        )
    except (ValueError, OverflowError):
        return None


_DURATION_UNITS = ("years", "months", "weeks", "days", "hours", "minutes", "seconds")


def _plus_months(start: datetime, months: int) -> datetime:
    """Move by months; the day of the month stays, clipped to the month's end."""
    year, month = divmod(start.year * 12 + start.month - 1 + months, 12)
    day = min(start.day, monthrange(year, month + 1)[1])
    return start.replace(year=year, month=month + 1, day=day)


def _split(text: str) -> tuple[str, str]:
    """Return the texts of day and time; either may be empty."""
    if text.startswith("T"):
        return "", text[1:]
    if ":" in text[:3]:
        return "", text
    day, _, time = text.partition("T") if "T" in text else text.partition(" ")
    return day.strip(), time.strip()


def _day(text: str) -> date | None:
    """Read YYYY-MM-DD, YYYYMMDD, YYYY-DDD or YYYY-Www-D."""
    try:
        if match := _CALENDAR.match(text):
            return date(int(match[1]), int(match[2]), int(match[3]))
        if match := _ORDINAL.match(text):
            return date(int(match[1]), 1, 1) + (int(match[2]) - 1) * _DAY
        if match := _WEEK.match(text):
            return date.fromisocalendar(int(match[1]), int(match[2]), int(match[3]))
    except (ValueError, OverflowError):
        return None
    return None


def _at(day: datetime, text: str) -> datetime | None:
    """Add the time of day; 24:00:00 is the start of the next day."""
    zone = _ZONE.search(text)
    offset = timedelta()
    if zone is not None:
        text = text[: zone.start()]
        offset = _offset(zone)
    match = _TIME.match(text.strip())
    if match is None:
        return None
    hour, minute, second = (int(part or 0) for part in match.groups())
    if hour > 24 or minute > 59 or second > 59:
        return None
    try:
        return day + (timedelta(hours=hour, minutes=minute, seconds=second) - offset)
    except OverflowError:  # Before year 1 or after year 9999.
        return None


def _offset(zone: re.Match[str]) -> timedelta:
    if zone[1]:
        return timedelta()
    offset = timedelta(hours=int(zone[3]), minutes=int(zone[4] or 0))
    return -offset if zone[2] == "-" else offset
