"""The duration syntax shared by the configuration file and the command line."""

import re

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
