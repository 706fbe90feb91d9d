"""Find "did you mean" suggestions for misspelled names."""

from bisect import bisect_left
from collections.abc import Iterable
from difflib import SequenceMatcher, get_close_matches

CUTOFF = 0.5
LENGTH_MAX = 255
NEIGHBOURS = 32
"""The daemon's event loop runs this, so of many names only a few are compared."""


def closest_match(name: str, known: Iterable[str]) -> str:
    """Return the known name most similar to `name`, or "" for no match or a tie.

    For example, `n9` gets no suggestion among n1, n2 and n3.
    """
    if len(name) > LENGTH_MAX:
        return ""
    found = get_close_matches(name, _candidates(name, [*known]), n=2, cutoff=CUTOFF)
    if len(found) == 2 and _similarity(found[0], name) == _similarity(found[1], name):
        return ""
    return found[0] if found else ""


def _candidates(name: str, known: list[str]) -> list[str]:
    """Return the names that begin or end most like `name`, or all if they are few."""
    if len(known) <= 4 * NEIGHBOURS:
        return known
    ends = _neighbours(name[::-1], sorted(each[::-1] for each in known))
    return [*{*_neighbours(name, sorted(known)), *(each[::-1] for each in ends)}]


def _neighbours(name: str, ordered: list[str]) -> list[str]:
    at = bisect_left(ordered, name)
    return ordered[max(0, at - NEIGHBOURS) : at + NEIGHBOURS]


def _similarity(one: str, name: str) -> float:
    return SequenceMatcher(None, one, name).ratio()
