"""Parse CIB strings into typed values.

Invalid values are kept as written, for the scheduler to interpret.

Scheduler rules: INP-10 to INP-16.
"""

import re
from collections.abc import Mapping
from enum import Enum
from typing import TypeVar

from clusterd.config.values import DURATION_MAX
from clusterd.model.booleans import BOOLEANS
from clusterd.model.integers import clamped_int
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY

E = TypeVar("E", bound=Enum)
V = TypeVar("V")

_ROLES = {
    "stopped": Role.STOPPED,
    "started": Role.STARTED,
    "unpromoted": Role.UNPROMOTED,
    "slave": Role.UNPROMOTED,
    "promoted": Role.PROMOTED,
    "master": Role.PROMOTED,
}

_DURATION = re.compile(
    r"([0-9]{1,12}) *(?:(ms|msec)|(s|sec|)|(m|min)|(h|hr))", re.IGNORECASE
)
_FACTORS = (1, 1000, 60_000, 3_600_000)

_PERIOD = re.compile(
    r"P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?"
    r"(?:T?(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?",
    re.ASCII,
)
_PERIOD_SECONDS = (365 * 86400, 30 * 86400, 7 * 86400, 86400, 3600, 60, 1)


def flag_of(text: str | None) -> bool | None:
    """Return a flag (INP-10)."""
    return None if text is None else BOOLEANS.get(text.lower())


def role_of(text: str | None) -> Role | None:
    """Return a role (INP-16)."""
    return None if text is None else _ROLES.get(text.lower())


def number_of(text: str | None) -> int | None:
    """Return a non-negative integer."""
    return int(text) if text and re.fullmatch(r"[0-9]{1,6}", text) else None


def score_of(text: str | None) -> int | None:
    """Return a score (INP-12); None for health colours and invalid text."""
    if text is None:
        return None
    match = re.fullmatch(r"([+-]?)(INFINITY|[0-9]+)", text)
    if match is None:
        return None
    points = INFINITY if match[2] == "INFINITY" else min(int(match[2][:18]), INFINITY)
    return -points if match[1] == "-" else points


def loose_score(text: str | None) -> int:
    """Return a score, parsing a numeric prefix if necessary; 0 if there is none."""
    exact = score_of(text)
    if exact is not None or text is None:
        return exact or 0
    match = re.match(r"\s*([+-]?[0-9]+)", text)
    return (score_of(match[1]) or 0) if match else 0


def interval_of(text: str | None) -> float | None:
    """Return a duration of at most a year, also in ISO 8601 (INP-13)."""
    match = _PERIOD.fullmatch(text.strip()) if text is not None else None
    if match is None or not any(match.groups()):
        return seconds_of(text)
    seconds = sum(
        clamped_int(number) * size
        for number, size in zip(match.groups("0"), _PERIOD_SECONDS, strict=True)
    )
    return float(seconds) if seconds <= DURATION_MAX else None


def seconds_of(text: str | None) -> float | None:
    """Return a duration of at most a year (INP-13), without ISO 8601."""
    match = _DURATION.fullmatch(text.strip()) if text is not None else None
    if match is None:
        return None
    unit = next(number for number in range(4) if match[number + 2] is not None)
    seconds = int(match[1]) * _FACTORS[unit] / 1000
    return seconds if seconds <= DURATION_MAX else None


class AttributeValues:
    """Named strings; a value is removed once it has been parsed successfully.

    Each method takes the current name followed by any older names.
    """

    def __init__(self, values: Mapping[str, str]) -> None:
        self._left = dict(values)

    def flag(self, *names: str) -> bool | None:
        """Consume a boolean."""
        return self._consume(names, flag_of(self._text(names)))

    def score(self, *names: str) -> int | None:
        """Consume a score."""
        return self._consume(names, score_of(self._text(names)))

    def number(self, *names: str) -> int | None:
        """Consume a non-negative integer."""
        return self._consume(names, number_of(self._text(names)))

    def seconds(self, *names: str) -> float | None:
        """Consume a duration."""
        return self._consume(names, interval_of(self._text(names)))

    def role(self, *names: str) -> Role | None:
        """Consume a role."""
        return self._consume(names, role_of(self._text(names)))

    def word(self, enum: type[E], *names: str) -> E | None:
        """Consume an enum member."""
        return self.choice({each.value: each for each in enum}, *names)

    def choice(self, choices: Mapping[str, V], *names: str) -> V | None:
        """Consume one of the keys of `choices`, in any case, and return its value."""
        return self._consume(names, choices.get((self._text(names) or "").lower()))

    def text(self, *names: str) -> str | None:
        """Consume a string."""
        return self._consume(names, self._text(names))

    def remaining(self) -> dict[str, str]:
        """Return the values that have not been consumed."""
        return self._left

    def _text(self, names: tuple[str, ...]) -> str | None:
        return next((self._left[each] for each in names if each in self._left), None)

    def _consume(self, names: tuple[str, ...], value: V | None) -> V | None:
        if value is not None:
            for each in names:
                self._left.pop(each, None)
        return value
