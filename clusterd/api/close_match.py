"""Find "did you mean" suggestions for misspelled names."""

from collections.abc import Iterable
from difflib import SequenceMatcher, get_close_matches

CUTOFF = 0.5


def closest_match(name: str, known: Iterable[str]) -> str:
    """Return the known name most similar to `name`, or "" for no match or a tie.

    For example, `n9` gets no suggestion among n1, n2 and n3.
    """
    found = get_close_matches(name, list(known), n=2, cutoff=CUTOFF)
    if len(found) == 2 and _similarity(found[0], name) == _similarity(found[1], name):
        return ""
    return found[0] if found else ""


def _similarity(one: str, name: str) -> float:
    return SequenceMatcher(None, one, name).ratio()
