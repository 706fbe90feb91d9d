"""The production random source; simulations use a seeded one instead."""

import secrets


def system_rng(sides: int) -> int:
    """Return an unpredictable integer in [0, sides)."""
    return secrets.randbelow(sides)
