"""The rounds and ballots of a tie-breaker, on any kind of storage."""

BALLOTS = ("test", "takeover")
_ROUND_CHARACTERS = frozenset("0123456789abcdefghijklmnopqrstuvwxyz-")


class NoRoundError(Exception):
    """The round does not exist on the storage that this node sees."""


def is_round(token: str) -> bool:
    """Return whether the token is a valid name for a round."""
    return 0 < len(token) <= 32 and _ROUND_CHARACTERS.issuperset(token)
