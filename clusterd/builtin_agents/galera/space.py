"""Tell whether a Galera member's file systems have room to start and to commit."""

# ruff: noqa: PTH110, PTH118, PTH202
# pathlib would cost every monitor 9 ms.
import os

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterable

EXTENSION = 4 << 20
"""The bytes by which InnoDB extends a table's file."""
_TEMPORARY_TABLESPACE = 12 << 20
"""The size of `ibtmp1`, which each start creates anew, and a shutdown deletes."""


class Space:
    """The directories of the local member, which only a start asks MariaDB for."""

    def __init__(self, call: Call) -> None:
        self._path = call.file("directories")
        self._temporary = call.file("tmpdir")

    @property
    def is_recorded(self) -> bool:
        """Whether the directories are known."""
        return os.path.exists(self._path)

    def record(self, datadir: str, *others: str, tmpdir: str = "") -> None:
        """Remember the directories; `others` may be empty or relative to `datadir`."""
        paths = (os.path.normpath(os.path.join(datadir, e)) for e in ("", *others))
        write_file(self._path, "\n".join(dict.fromkeys(paths)))
        write_file(self._temporary, tmpdir)

    def shortage(self) -> str:
        """Name a file system that lacks the room to start and keep running; else "".

        A server that has failed on a full disk frees its temporary tablespace. That
        alone must not count as enough, or it would fail again and again.
        """
        datadir, *others = read_text(self._path).split("\n")
        temporary = f"{datadir}/ibtmp1"
        reused = os.path.getsize(temporary) if os.path.exists(temporary) else 0
        needed = _TEMPORARY_TABLESPACE + 2 * EXTENSION - reused
        return unwritable(datadir, needed=needed) or unwritable(*others)

    def explain(self, symptom: str) -> str:
        """Put a shortage of space, which is the likely cause, before a symptom."""
        cause = self.shortage() or unwritable(*read_text(self._temporary).split(":"))
        is_named = "the file system of " in symptom
        return f"{cause}; {symptom}" if cause and not is_named else symptom


def read_only(paths: "Iterable[str]") -> str:
    """Name the first path whose file system is read-only; else ""."""
    for path in filter(os.path.exists, paths):
        if os.statvfs(path).f_flag & os.ST_RDONLY:
            return f"the file system of {path} is read-only"
    return ""


def unwritable(*paths: str, needed: int = EXTENSION) -> str:
    """Name a path whose file system is read-only or has less than `needed` bytes."""
    if why := read_only(paths):
        return why
    for path in filter(os.path.exists, paths):
        found = os.statvfs(path)
        has_inodes = found.f_favail or not found.f_files
        if found.f_bavail * found.f_frsize < needed or not has_inodes:
            return f"the file system of {path} is full"
    return ""
