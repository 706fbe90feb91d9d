"""Unpack the corpus of recorded Pacemaker cases and choose each case's time."""

import tarfile
from pathlib import Path

from clusterd.policy.unpack.iso8601 import parse_date

LONG_AFTER = 2_000_000_000.0
"""The time for cases without a date, late enough for their failures to expire."""


def unpacked(directory: Path, into: Path) -> Path:
    """Unpack the cases; return the directory with xml, scores, dot and expected."""
    with tarfile.open(directory / "cases.tar.xz") as packed:
        # Debian 12's Python 3.11.2 has no filters.
        packed.extraction_filter = getattr(tarfile, "data_filter", None)
        packed.extractall(into)  # noqa: S202
    return into


def case_time(args: list[str], written: str | None) -> float | None:
    """Return the time a case is run at: `-t TIME`, else the CIB's own, else any."""
    if args:
        moment = parse_date(args[1])
        assert moment is not None
        return moment.timestamp()
    return LONG_AFTER if written is None else None
