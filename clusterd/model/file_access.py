"""Choose the mode and owner of a managed file, so that it gains no readers."""

from collections.abc import Collection
from dataclasses import dataclass, replace

_GROUP_READS, _OTHERS_READ = 0o040, 0o004


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """The permission bits of a file, and the names of its owner and group."""

    mode: int
    owner: str = "root"
    group: str = "root"

    def __str__(self) -> str:
        return f"{self.mode:03o} {self.owner}:{self.group}"

    @property
    def is_public(self) -> bool:
        """Whether every account may read the file."""
        return is_public(self.mode)

    @property
    def reach(self) -> int:
        """Who may read the file: 0 its owner, 1 also its group, 2 every account."""
        return 2 if self.is_public else int(bool(self.mode & _GROUP_READS))

    def has_readers_beyond(self, other: "Access") -> bool:
        """Tell whether an account may read this file that may not read `other`."""
        if other.is_public:
            return False
        is_new_owner = self.owner not in ("root", other.owner)
        is_new_group = self.reach == 1 and self.group not in ("root", other.group)
        return self.reach > other.reach or is_new_owner or is_new_group

    def limited_to(self, current: "Access") -> "Access":
        """Return the access with which this file may take the place of `current`.

        That is its own, unless the path would gain a reader. It then takes over the
        owner and group of `current`, so that the service can still read it.
        """
        if not self.has_readers_beyond(current):
            return self
        mode = current.mode if self.reach else current.mode & 0o700
        return replace(current, mode=mode_in_place_of(mode, self.mode))


def is_public(mode: int) -> bool:
    """Tell whether these permission bits let every account read a file."""
    return bool(mode & _OTHERS_READ)


def least_readable(candidates: Collection[Access]) -> list[Access]:
    """Return those with the fewest readers: one for each owner and group."""
    reach = min(each.reach for each in candidates)
    found: dict[tuple[str, str], Access] = {}
    for each in candidates:
        if each.reach == reach:
            mode = each.mode & found.get((each.owner, each.group), each).mode
            found[each.owner, each.group] = replace(each, mode=mode)
    return list(found.values())


def mode_in_place_of(replaced: int, source: int) -> int:
    """Return the mode of a file that replaces another, given that of its source.

    It is the replaced file's, except that a script stays executable, a source that is
    not public stays so, and group and others may write only if they may to the source.
    """
    mode = replaced if is_public(source) else replaced & ~0o007
    mode &= source | ~0o022
    return mode | (mode & 0o444) >> 2 if source & 0o100 else mode
