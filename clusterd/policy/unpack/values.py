"""Parse CIB values: booleans, integers, scores, durations and roles.

Invalid text gives None or a default. Only `parse_role` raises.

Scheduler rules: INP-10..16.
"""

from functools import lru_cache

from clusterd.model.booleans import BOOLEANS
from clusterd.model.durations import parse_amount
from clusterd.model.integers import leading_int
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.iso8601 import parse_duration
from clusterd.policy.world.enums import Role
from clusterd.policy.world.world import Options, World

_INFINITIES = {"INFINITY": INFINITY, "+INFINITY": INFINITY, "-INFINITY": -INFINITY}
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
    return BOOLEANS.get((text or "").lower())


def is_true(text: str | None) -> bool:
    """Return whether the text means true; invalid text is false (INP-10)."""
    return BOOLEANS.get((text or "").lower(), False)


def parse_int(text: str | None) -> int | None:
    """Return the leading integer, None without digits (INP-11)."""
    return None if text is None else leading_int(text)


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
    return parse_amount(text)


def parse_interval(text: str | None) -> int:
    """Return a duration in milliseconds; invalid or negative is 0 (INP-13)."""
    return valid_interval(text) or 0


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
