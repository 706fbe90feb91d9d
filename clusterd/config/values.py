"""Parse and format scalars: durations, scores, booleans, integers and names.

Each `read_*` function raises InvalidValueError with a message for the user. Each
`*_text` function is its exact inverse.
"""

import re
from decimal import Decimal

from clusterd.model.booleans import BOOLEANS
from clusterd.model.durations import is_number, parse_seconds
from clusterd.model.score import INFINITY

DURATION_MAX = 366 * 86400.0
"""One year, in seconds; anything longer is assumed to be a typo."""

PREFERENCE = 100
"""The score of `prefers` and `avoids` without a number."""

STRONG_PREFERENCE = 1000
"""The score of `strongly`: ten ordinary preferences, but not mandatory."""

SCORE_WORDS = {
    "mandatory": INFINITY,
    "strongly": STRONG_PREFERENCE,
    "inf": INFINITY,
    "+inf": INFINITY,
    "-inf": -INFINITY,
    "infinity": INFINITY,
    "+infinity": INFINITY,
    "-infinity": -INFINITY,
}

NAME_PATTERN = r"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,126}$"

KEY_PATTERN = r"^[A-Za-z0-9_#][A-Za-z0-9_.:/#-]{0,254}$"
"""Names of parameters and node attributes: they become environment variables."""

AGENT_PATTERN = (
    r"^(?:(?:systemd|service):[A-Za-z0-9_/\\][A-Za-z0-9_.@/:+\\-]*"
    r"|[A-Za-z0-9_][A-Za-z0-9_.@-]*(:[A-Za-z0-9_][A-Za-z0-9_.@+-]*)?"
    r":[A-Za-z0-9_/][A-Za-z0-9_.@/+-]*)$"
)

_OLD_ROLE_NAMES = {"master": "promoted", "slave": "unpromoted"}


class InvalidValueError(ValueError):
    """A scalar is invalid for its field; `hint` suggests a fix."""

    def __init__(self, message: str, hint: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint


def read_flag(text: str) -> bool:
    """Read `true` or `false`, also spelled yes/no, y/n, on/off or 1/0."""
    if text.lower() not in BOOLEANS:
        raise InvalidValueError(f"`{_short(text)}` is not `true` or `false`")
    return BOOLEANS[text.lower()]


def flag_text(value: bool) -> str:  # noqa: FBT001  # the value to write is a flag
    """Return `true` or `false`."""
    return "true" if value else "false"


def read_integer(text: str) -> int:
    """Read a decimal integer."""
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
        raise InvalidValueError(f"`{_short(text)}` is not an integer")
    return int(text)


def read_count(text: str) -> int:
    """Read a decimal integer, or `INFINITY` for the highest score."""
    is_infinite = text.lower().lstrip("+.") in ("inf", "infinity")
    return INFINITY if is_infinite else read_integer(text)


def read_word(text: str, choices: tuple[str, ...]) -> str:
    """Return the choice that `text` spells, ignoring case and `-` versus `_`."""
    if text in choices:
        return text
    folded = text.lower().replace("_", "-")
    for each in choices:
        if each.lower().replace("_", "-") in (folded, _OLD_ROLE_NAMES.get(folded)):
            return each
    listed = ", ".join(f"`{each}`" for each in choices)
    raise InvalidValueError(f"invalid value `{text[:40]}`", f"expected one of {listed}")


def read_duration(text: str) -> float:
    """Read `10s`, `200ms`, `1m30s`, `10 min` or `PT10S` as seconds."""
    if text == "0":
        return 0.0
    if is_number(text):
        raise InvalidValueError(
            f"`{_short(text)}` has no unit", f"write `{_short(text)}s` for seconds"
        )
    try:
        seconds = parse_seconds(text)
    except ValueError:
        raise InvalidValueError(
            f"`{_short(text)}` is not a duration",
            "durations look like `10s`, `200ms`, `5m`, `1h`",
        ) from None
    if seconds > DURATION_MAX:
        raise InvalidValueError(
            f"`{_short(text)}` is longer than the maximum duration of one year"
        )
    return seconds


def duration_text(seconds: float) -> str:
    """Return the shortest text that `read_duration` turns into the same float."""
    whole = int(seconds)
    if whole == seconds:
        for unit, size in (("h", 3600), ("m", 60)):
            if whole and whole % size == 0:
                return f"{whole // size}{unit}"
        return f"{whole}s"
    milliseconds = round(seconds * 1000)
    if milliseconds / 1000 == seconds:
        return f"{milliseconds}ms"
    return f"{Decimal(repr(seconds)):f}s"


def read_score(text: str) -> int:
    """Read a number, `inf`, `-inf`, `mandatory` or `strongly`."""
    word = text.lower().replace(".inf", "inf")
    if word in SCORE_WORDS:
        return SCORE_WORDS[word]
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
        raise InvalidValueError(
            f"`{_short(text)}` is not a score",
            "expected an integer, `mandatory`, `strongly`, `inf` or `-inf`",
        )
    if abs(int(text)) > INFINITY:
        raise InvalidValueError(
            f"`{_short(text)}` is outside the score range, -{INFINITY} to {INFINITY}",
            "use `inf` or `-inf` for an infinite score",
        )
    return int(text)


def score_text(score: int) -> str:
    """Return a score as written in YAML: `100`, `mandatory`, `-inf`."""
    if score >= INFINITY:
        return "mandatory"
    if score <= -INFINITY:
        return "-inf"
    return str(score)


def read_name(text: str) -> str:
    """Read the name of a node, resource or constraint."""
    if not is_name(text):
        raise InvalidValueError(
            f"`{_short(text)}` is not a valid name",
            "use letters, digits, `-`, `_` and `.`, and do not start with `-` or `.`",
        )
    return text


def read_key(text: str) -> str:
    """Read the name of a parameter or node attribute."""
    if not is_key(text):
        raise InvalidValueError(
            f"`{_short(text)}` is not a valid parameter or attribute name",
            "use letters, digits and `_.:/#-`, and do not start with any of `.:/-`",
        )
    return text


def _short(text: str) -> str:
    """Shorten `text` for a one-line message."""
    one = " ".join(text.split())
    return one if len(one) <= 40 else f"{one[:37]}..."


def is_name(text: str) -> bool:
    """Return whether `text` is a valid node, resource or constraint name."""
    return re.fullmatch(NAME_PATTERN[1:-1], text) is not None


def is_key(text: str) -> bool:
    """Return whether `text` is a valid parameter or attribute name."""
    return re.fullmatch(KEY_PATTERN[1:-1], text) is not None
