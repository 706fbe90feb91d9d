"""Parse CIB values: booleans, integers, scores, durations and roles (INP-10..16).

Invalid text gives None or a default. Only `parse_role` raises.
"""

import re
from functools import lru_cache

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.iso8601 import parse_duration
from clusterd.policy.world.enums import Role
from clusterd.policy.world.world import Options, World

_TRUE = frozenset({"true", "on", "yes", "y", "1"})
_FALSE = frozenset({"false", "off", "no", "n", "0"})
_INTEGER = re.compile(r"\s*([+-]?\d+)", re.ASCII)
_AMOUNT = re.compile(r"\s*([+-]?\d+)(?:\.\d*)?\s*(.*)", re.ASCII | re.DOTALL)
_INFINITIES = {"INFINITY": INFINITY, "+INFINITY": INFINITY, "-INFINITY": -INFINITY}
_HOUR_MS = 3_600_000
_DEFAULT_TIMEOUT_MS = 20_000
_ROLES = {
    "unknown": Role.UNKNOWN,
    "stopped": Role.STOPPED,
    "started": Role.STARTED,
    "unpromoted": Role.UNPROMOTED,
    "slave": Role.UNPROMOTED,
    "promoted": Role.PROMOTED,
    "master": Role.PROMOTED,
}


def parse_bool(text: str | None) -> bool | None:
    """Parse a boolean; None if it is invalid (INP-10)."""
    folded = (text or "").lower()
    if folded in _TRUE:
        return True
    return False if folded in _FALSE else None


def is_true(text: str | None) -> bool:
    """Return whether the text means true; invalid text is false (INP-10)."""
    return (text or "").lower() in _TRUE


def parse_int(text: str | None) -> int | None:
    """Return the leading integer, None without digits (INP-11)."""
    if text is None:
        return None
    if text.isdigit() and text.isascii():  # Fast path for the common case.
        return int(text)
    match = _INTEGER.match(text)
    return int(match[1]) if match else None


def parse_score(w: World | None, text: str | None, default: int = 0) -> int:
    """Return a score in [-INFINITY, INFINITY]; invalid or missing is `default`.

    Colours are read with the health options of `w`, as zero without it (INP-12).
    """
    score = valid_score(w, text)
    return default if score is None else score


def valid_score(w: World | None, text: str | None) -> int | None:
    """Parse a score; None if it is missing or invalid (INP-12)."""
    if text is None:
        return None
    if text in _INFINITIES:
        return _INFINITIES[text]
    colour = text.lower()
    if colour in ("red", "yellow", "green"):
        return colour_score(w.options, colour) if w is not None else 0
    number = parse_int(text)
    return None if number is None else max(-INFINITY, min(INFINITY, number))


def colour_score(options: Options, colour: str) -> int:
    """Return the score of red, yellow or green under the health strategy (INP-61)."""
    match options.health_strategy:
        case "migrate-on-red":
            return -INFINITY if colour == "red" else 0
        case "only-green":
            return 0 if colour == "green" else -INFINITY
        case "progressive" | "custom":
            return {
                "red": options.health_red,
                "yellow": options.health_yellow,
                "green": options.health_green,
            }[colour]
        case _:
            return 0


@lru_cache(maxsize=4096)
def valid_interval(text: str | None) -> int | None:
    """Return a duration in milliseconds, None if it is invalid (INP-13)."""
    if text is None:
        return None
    if text.startswith("P"):
        duration = parse_duration(text)
        return None if duration is None else duration * 1000
    return _amount_ms(text)


def parse_interval(text: str | None) -> int:
    """Return a duration in milliseconds; invalid or negative is 0 (INP-13)."""
    return valid_interval(text) or 0


def parse_timeout(text: str | None) -> int:
    """Return a timeout in milliseconds, 20 s if missing, invalid or 0 (INP-14)."""
    if text is None:
        return _DEFAULT_TIMEOUT_MS
    return _amount_ms(text) or _DEFAULT_TIMEOUT_MS


def seconds(milliseconds: int) -> int:
    """Round to seconds: half up, but a fraction of the first second is 1 (INP-15)."""
    if 0 < milliseconds < 1000:
        return 1
    return (milliseconds + 500) // 1000


def parse_role(text: str | None) -> Role:
    """Return the role; missing is UNKNOWN.

    Raises ValueError for a text that names no role (INP-16).
    """
    if text is None:
        return Role.UNKNOWN
    role = _ROLES.get(text.lower())
    if role is None:
        raise ValueError(f"`{text}` is not a valid role")
    return role


def _amount_ms(text: str) -> int | None:
    """Read number and unit; a fraction is skipped, negative is 0."""
    match = _AMOUNT.match(text)
    if match is None:
        return None
    number, unit = int(match[1]), match[2].lower()
    if unit.startswith("us"):
        return max(number, 0) // 1000
    factor = _factor_ms(unit)
    return None if factor is None else max(number * factor, 0)


def _factor_ms(unit: str) -> int | None:
    """Return the unit's length in milliseconds; units match by prefix."""
    if not unit or unit.startswith("s"):
        return 1000
    if unit.startswith("ms"):
        return 1
    if unit.startswith("m"):
        return 60_000
    return _HOUR_MS if unit.startswith("h") else None
