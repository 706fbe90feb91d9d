"""Shorten an import report to what the operator has to read."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace

from clusterd.config.import_report import Disposition, ImportNote

NAMES_MAX = 5
"""Names in a merged note, unless it reports a loss."""

_ORDER = (
    Disposition.CHANGED,
    Disposition.REVIEW,
    Disposition.LEFT,
    Disposition.REFUSED,
)
_NAME = re.compile(r"`[^`]*`")


def summarize(notes: Iterable[ImportNote]) -> list[ImportNote]:
    """Return the notes that matter, losses last; merge those that differ in a name."""
    groups: dict[tuple[Disposition, str, str], list[ImportNote]] = {}
    for each in notes:
        is_harmless = each.disposition is Disposition.LEFT and not each.is_loss
        if each.disposition in _ORDER and not is_harmless:
            key = (each.disposition, each.file, _NAME.sub("``", each.text, count=1))
            groups.setdefault(key, []).append(each)
    merged = map(_merged, groups.values())
    return sorted(merged, key=lambda each: _ORDER.index(each.disposition))


def _merged(notes: Sequence[ImportNote]) -> ImportNote:
    first = notes[0]
    if len(notes) == 1:
        return first
    is_loss = first.is_loss or first.disposition is Disposition.REFUSED
    limit = len(notes) if is_loss else NAMES_MAX
    names = dict.fromkeys(found[0] for e in notes if (found := _NAME.search(e.text)))
    text = _NAME.sub(lambda _: _listed(list(names), limit), first.text, count=1)
    lines = [str(each.line) for each in notes[1:] if each.line != first.line]
    if lines:
        text += f" (also line{'s' * (len(lines) > 1)} {_listed(lines, limit)})"
    return replace(first, text=text)


def _listed(items: Sequence[str], limit: int) -> str:
    rest = f" and {len(items) - limit} more" if len(items) > limit else ""
    return ", ".join(items[:limit]) + rest
