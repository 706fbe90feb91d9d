"""Parse a decimal integer of any length, limiting the result to ±10**30.

The built-in `int` rejects strings of more than 4,300 digits.
"""

import re

_INTEGER = re.compile(r"\s*([+-]?\d+)", re.ASCII)
_DIGITS_MAX = 30
LARGEST = 10**_DIGITS_MAX
"""Beyond any 64-bit value, and small enough to convert to a float."""


def clamped_int(text: str) -> int:
    """Convert decimal digits with an optional sign, limited to ±`LARGEST`."""
    if len(text) <= _DIGITS_MAX:
        return int(text)
    digits = text.lstrip("+-").lstrip("0") or "0"
    size = LARGEST if len(digits) > _DIGITS_MAX else int(digits)
    return -size if text.startswith("-") else size


def leading_int(text: str) -> int | None:
    """Return the integer that `text` starts with; None without digits (INP-11)."""
    if text.isdigit() and text.isascii():  # Fast path for the common case.
        return clamped_int(text)
    match = _INTEGER.match(text)
    return clamped_int(match[1]) if match else None
