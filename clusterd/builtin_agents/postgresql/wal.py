"""WAL positions, timelines, and the choice of how a server rejoins. No I/O."""

import sys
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
    shutdown: int = 0
    """Where the primary's WAL ended, if it was shut down and has not run since."""
    unverified: tuple[int, ...] = ()
    """The timelines that a promotion has ended without proof that it had all their
    commits, because a server's disk may have been restored unnoticed."""
    acknowledged: Position = Position(0, 0)
    """The end of a WAL record that the primary has, and so has one of its synchronous
    replicas if there are any. It is only renewed at intervals."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read what `str` returns."""
        if not text:
            return cls()
        system, timeline, complete_from, shutdown, *more = map(int, text.split())
        unverified = tuple(each for each in more if each > 0)
        acknowledged = Position(*divmod(-min((0, *more)), 1 << 64))
        return cls(system, timeline, complete_from, shutdown, unverified, acknowledged)

    def __str__(self) -> str:
        # The sign tells it from the timelines before it.
        packed = -(self.acknowledged.timeline << 64 | self.acknowledged.lsn)
        return " ".join(
            map(str, (*self[:4], *self.unverified, *filter(None, [packed])))
        )

    def is_reached_by(self, ends: Mapping[int, int]) -> bool:
        """Tell whether timelines with these `ends` contain `acknowledged`."""
        is_given_up = self.acknowledged.timeline < self.complete_from
        return is_given_up or not has_diverged(self.acknowledged, ends)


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
    has_own_commits: bool = True
    """False only if its WAL after the divergence is known to have no commit."""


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


def locate(lsn: int, ends: Mapping[int, int]) -> Position:
    """Return the first timeline that reaches `lsn`, which must be within `ends`."""
    return Position(min(each for each, end in ends.items() if lsn <= end), lsn)


def page_reaches(page: bytes, address: int, lsn: int) -> bool:
    """Tell whether a WAL page is the one at `address`, and has records up to `lsn`."""

    def number(offset: int, size: int) -> int:
        return int.from_bytes(page[offset : offset + size], sys.byteorder)

    def aligned(size: int) -> int:
        return (size + 7) // 8 * 8

    if number(8, 8) != address:  # The file is recycled, and this part not yet written.
        return False
    has_long_header = number(2, 2) & 2
    offset = (40 if has_long_header else 24) + aligned(number(16, 4))
    while address + offset < lsn:
        if not (length := number(offset, 4)):
            return False
        offset += aligned(length)
    return True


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
    is_known = timeline >= lineage.complete_from and timeline not in lineage.unverified
    if has_crashed or obstacle is Obstacle.DIVERGED or has_diverged(data.end, ends):
        is_unacknowledged = is_known and not data.wrote_alone
        is_safe = timeline < lineage.timeline and (
            is_unacknowledged or not data.has_own_commits
        )
        return Repair.REWIND if is_safe else Repair.KEEP_AND_COPY
    if obstacle is None:
        return Repair.NONE
    return Repair.COPY if is_known else Repair.KEEP_AND_COPY
