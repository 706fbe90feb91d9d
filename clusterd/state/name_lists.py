"""Abbreviate long lists of node names in messages and tables."""

from collections.abc import Iterable

LISTED_IN_FULL = 9
"""The longest list that is not abbreviated; it has room for any set of voters."""
_LISTED_OF_MANY = 5


def abbreviate(names: Iterable[str]) -> str:
    """Return `a, b, c`, or for a long list `a, b, c, d, e and 95 more`."""
    listed = list(names)
    if len(listed) <= LISTED_IN_FULL:
        return ", ".join(listed)
    rest = len(listed) - _LISTED_OF_MANY
    return f"{', '.join(listed[:_LISTED_OF_MANY])} and {rest} more"
