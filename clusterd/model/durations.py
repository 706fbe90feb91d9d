"""Parse durations: those of the configuration and command line, and those of a CIB."""

import re

from clusterd.model.integers import clamped_int

_MILLISECONDS = {
    name: size
    for names, size in (
        ("us usec", 0.001),
        ("ms msec", 1),
        ("s sec secs second seconds", 1000),
        ("m min mins minute minutes", 60_000),
        ("h hr hrs hour hours", 3_600_000),
        ("d day days", 86_400_000),
        ("w week weeks", 604_800_000),
    )
    for name in names.split()
}
_NUMBER = r"[0-9]+(?:\.[0-9]+)?"
_PART = re.compile(rf"({_NUMBER})\s*([a-z]+)\s*")
_ISO_8601 = (
    rf"P(?:{_NUMBER}W)?(?:{_NUMBER}D)?"
    rf"(?:T(?:{_NUMBER}H)?(?:{_NUMBER}M)?(?:{_NUMBER}S)?)?"
)
"""Without years and months, which have no fixed length."""
_AMOUNT = re.compile(r"\s*([+-]?\d+)(?:\.\d*)?\s*(.*)", re.ASCII | re.DOTALL)
_UNIT_MS = (("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000))
"""Units match by prefix, in this order."""

DURATION_PATTERN = (
    rf"^(?:{_NUMBER} *(?:{'|'.join(_MILLISECONDS)}) *)+$|^{_ISO_8601}$|^0$"
)
"""The usual spellings, for the JSON Schema."""


def is_number(text: str) -> bool:
    """Return whether `text` is a number without a unit."""
    return re.fullmatch(_NUMBER, text.strip()) is not None


def parse_seconds(text: str) -> float:
    """Parse `90s`, `10 min`, `1h 30m` or `PT10S`, in any case, into seconds.

    Raises ValueError with a message for the user.
    """
    folded = text.strip().lower()
    if re.fullmatch(_ISO_8601, folded, re.IGNORECASE):
        folded = folded[1:].replace("t", "")
    parts, end = [], 0
    while match := _PART.match(folded, end):
        size = _MILLISECONDS.get(match[2])
        if size is None:
            raise ValueError(
                f"unknown time unit `{match[2]}`; use ms, s, min, h, d or w"
            )
        # 200 ms is 200 / 1000, the float nearest to 0.2; 200 * 0.001 is not.
        number = float(match[1])
        parts.append(number * size / 1000 if size < 1000 else number * (size // 1000))
        end = match.end()
    if not end or end != len(folded):
        raise ValueError(f"invalid duration `{text}`; examples: 30s, 15min, 2h, 1d12h")
    return sum(parts)


def parse_amount(text: str) -> int | None:
    """Read a CIB's number and unit as milliseconds; None if invalid (INP-13).

    A fraction is skipped, and a negative amount is 0.
    """
    match = _AMOUNT.match(text)
    if match is None:
        return None
    number, unit = max(clamped_int(match[1]), 0), match[2].lower() or "s"
    if unit.startswith("us"):
        return number // 1000
    return next((number * ms for name, ms in _UNIT_MS if unit.startswith(name)), None)
