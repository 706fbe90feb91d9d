"""Abbreviate long lists of node names in messages and tables."""

import re
from collections.abc import Collection, Iterable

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


def with_node(hint: str, nodes: Collection[str]) -> str:
    """Replace the placeholder `NODE` in a hint, if it can mean only one node."""
    if len(nodes) != 1:
        return hint
    (node,) = nodes
    return re.sub(r"(?<= )NODE(?![\w=:-])", lambda _: node, hint)
