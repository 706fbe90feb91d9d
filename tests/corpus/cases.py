"""The corpus: real states of clusters, unpacked, and the time each is looked at."""

import tarfile
from pathlib import Path

from clusterd.policy.unpack.iso8601 import parse_date

LONG_AFTER = 2_000_000_000.0
"""For cases without a date: no failure of theirs is recent."""


def unpacked(directory: Path, into: Path) -> Path:
    """Unpack the cases; return the folder that has xml, scores, dot, expected."""
    with tarfile.open(directory / "cases.tar.xz") as packed:
        packed.extractall(into, filter="data")
    return into


def case_time(args: list[str], written: str | None) -> float | None:
    """Return the time a case is run at: `-t TIME`, else the CIB's own, else any."""
    if args:
        moment = parse_date(args[1])
        assert moment is not None
        return moment.timestamp()
    return LONG_AFTER if written is None else None
