"""What can be wrong with a database of ours, each with place, cause and a way out.

StorageFault
├── MissingLog       it should be there and is not
├── NotADatabase     the file is something else
├── UnknownFormat    written by another version
├── CorruptedLog     ours, and damaged
├── StorageBusy      another process has it open
├── StorageDenied    we may not read or write it
├── StorageFull      no space left
└── StorageBroken    the disk or file system failed
"""

import errno
import os
import sqlite3
from pathlib import Path


class StorageError(Exception):
    """A database cannot be used. After one during a write, end the process."""

    hint = ""

    def __init__(self, path: Path, cause: str, *, hint: str | None = None) -> None:
        self.path = path
        self.cause = cause
        self.hint = hint if hint is not None else type(self).hint
        super().__init__(
            f"{path}: {cause}" + (f"\nhint: {self.hint}" * bool(self.hint))
        )


class MissingLogError(StorageError):
    """A member's log is not where it was."""

    hint = (
        "mount its folder, or take this node out of the cluster and let it join again;"
        " a voter that starts with an empty log may vote twice"
    )


class NotADatabaseError(StorageError):
    """The file exists and is not one of ours."""

    hint = "check the data folder in the settings of this node"


class UnknownFormatError(StorageError):
    """The file has a format version that this program does not know."""

    hint = "start the version of clusterd that wrote it, or a newer one"


class CorruptedLogError(StorageError):
    """The file is ours and what it says is provably wrong; `place` says where."""

    hint = (
        "the other voters have all of it: move this file away, take this node out of"
        " the cluster and let it join again"
    )

    def __init__(self, path: Path, location: str, cause: str) -> None:
        self.location = location
        super().__init__(path, f"{location}: {cause}")


class StorageBusyError(StorageError):
    """Another process has the file open."""

    hint = "is a second clusterd running with the same data folder?"


class StorageDeniedError(StorageError):
    """The file or its folder must not be read or written by us."""

    hint = "check owner and mode of the folder, and whether it is mounted read-only"


class StorageFullError(StorageError):
    """There is no space left."""

    hint = "free some space on that file system, then start clusterd again"


class StorageIOError(StorageError):
    """The disk or the file system failed."""

    hint = "look for disk errors in the kernel's journal"


_KINDS: dict[int, type[StorageError]] = {
    sqlite3.SQLITE_NOTADB: NotADatabaseError,
    sqlite3.SQLITE_BUSY: StorageBusyError,
    sqlite3.SQLITE_LOCKED: StorageBusyError,
    sqlite3.SQLITE_PERM: StorageDeniedError,
    sqlite3.SQLITE_READONLY: StorageDeniedError,
    sqlite3.SQLITE_AUTH: StorageDeniedError,
    sqlite3.SQLITE_CANTOPEN: StorageDeniedError,
    sqlite3.SQLITE_FULL: StorageFullError,
    sqlite3.SQLITE_IOERR: StorageIOError,
    sqlite3.SQLITE_NOMEM: StorageIOError,
}

_ERRNO: dict[int | None, type[StorageError]] = {
    errno.EACCES: StorageDeniedError,
    errno.EPERM: StorageDeniedError,
    errno.EROFS: StorageDeniedError,
    errno.ENOENT: StorageDeniedError,
    errno.ENOSPC: StorageFullError,
    errno.EDQUOT: StorageFullError,
}


def to_storage_error(path: Path, error: Exception) -> StorageError:
    """Return the fault that an error of SQLite or of the system amounts to.

    What SQLite finds wrong with the content of a file is `CorruptedLog`.
    """
    if isinstance(error, StorageError):
        return error
    if isinstance(error, OSError):
        kind = _ERRNO.get(error.errno, StorageIOError)
        return kind(path, error.strerror or str(error))
    # The low byte is the primary code; the rest says which of its causes.
    code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_CORRUPT)
    primary = _KINDS.get(code & 0xFF)
    if primary is None:
        return CorruptedLogError(path, "database", str(error))
    if primary is StorageIOError and _is_read_only(path):
        # A file system that remounted itself after an error, to SQLite just "I/O".
        return StorageDeniedError(path, "the file system is mounted read-only")
    return primary(path, str(error))


def _is_read_only(path: Path) -> bool:
    try:
        return bool(os.statvfs(path.parent).f_flag & os.ST_RDONLY)
    except OSError:
        return False
