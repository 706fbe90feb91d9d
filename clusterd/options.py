"""TODO."""

import time

from clusterd.cli.durations import parse_future
from clusterd.cli.session import now_wall
from clusterd.errors import CommandLineError


def expiry_time(duration: float | None, until: str | None) -> float | None:
    """Return the Unix timestamp given by `--for` or `--until`, or None."""
    if duration is not None and until is not None:
        raise CommandLineError("--for and --until are mutually exclusive")
    if duration is not None:
        if not duration:
            raise CommandLineError("--for must be greater than 0")
        return now_wall() + duration
    if until is None:
        return None
    try:
        return parse_future(until, now_wall(), time.localtime)
    except ValueError as error:
        raise CommandLineError(f"--until: {error}") from None
