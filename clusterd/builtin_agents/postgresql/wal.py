"""WAL positions, timelines, and the choice of how a server rejoins. No I/O."""

from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple, Self


class Position(NamedTuple):
    """A place in the WAL. A later timeline sorts after any place in an earlier one."""

    timeline: int
    lsn: int


class Lineage(NamedTuple):
    """The agent's own part of the replication record."""

    system: int = 0
    """The database's system identifier."""
    timeline: int = 0
    """The highest timeline that a promotion has reserved."""
    complete_from: int = 0
    """The timeline of the first promotion or the last forced one. Earlier timelines may
    have acknowledged commits that it lacks."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read what `str` returns."""
        return cls(*map(int, text.split()[:3]))

    def __str__(self) -> str:
        return " ".join(map(str, self))


class LocalData(NamedTuple):
    """What the files of a stopped server show."""

    system: int
    end: Position
    """It has at least this much WAL; after a crash, there may be more."""
    is_standby: bool
    is_shut_down: bool
    """It was shut down cleanly as a primary."""
    is_managed: bool
    """It has been a primary or a replica under this agent."""
    wrote_alone: bool = False
    """Its settings let it commit without a replica."""


class Obstacle(Enum):
    """Why a running replica cannot follow its primary."""

    DIVERGED = "it has changes that the primary lacks"
    WAL_REMOVED = "it needs WAL that the primary has removed"


class Repair(Enum):
    """What a server's data needs before it can follow the primary."""

    NONE = "none"
    REWIND = "rewind"
    COPY = "copy"
    KEEP_AND_COPY = "keep and copy"


def parse_lsn(text: str) -> int:
    """Convert a WAL location such as `0/3000060` to a number."""
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def segment_start(name: str, size: int) -> int:
    """Return the first location in the WAL file `name`."""
    return (int(name[8:16], 16) << 32) + int(name[16:24], 16) * size


def timeline_ends(history: str, current: Position) -> dict[int, int]:
    """Return where each timeline of a server ends, from its history file."""
    lines = (each.partition("#")[0].split() for each in history.splitlines())
    ends = {int(words[0]): parse_lsn(words[1]) for words in lines if words}
    return ends | {current.timeline: current.lsn}


def has_diverged(end: Position, ends: Mapping[int, int]) -> bool:
    """Tell whether WAL up to `end` leaves the history that has these `ends`."""
    return end.lsn > ends.get(end.timeline, 0)


def choose_repair(
    data: LocalData,
    lineage: Lineage,
    ends: Mapping[int, int],
    obstacle: Obstacle | None,
) -> Repair:
    """Return the cheapest repair that cannot destroy an acknowledged commit."""
    timeline = data.end.timeline
    # Clones of one disk image share the identifier, and each was its own primary.
    is_foreign_primary = not data.is_standby and (
        not data.is_managed or timeline >= lineage.timeline
    )
    if data.system != lineage.system or is_foreign_primary:
        return Repair.KEEP_AND_COPY
    has_crashed = not data.is_standby and not data.is_shut_down
    if has_crashed or obstacle is Obstacle.DIVERGED or has_diverged(data.end, ends):
        is_superseded = lineage.complete_from <= timeline < lineage.timeline
        is_safe = is_superseded and not data.wrote_alone
        return Repair.REWIND if is_safe else Repair.KEEP_AND_COPY
    return Repair.NONE if obstacle is None else Repair.COPY
