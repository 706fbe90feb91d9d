"""Find out who may read a local file."""

import grp
import os
import pwd
import stat
from collections.abc import Callable, Sequence
from pathlib import Path

from clusterd.model.file_access import Access

_ACL = "system.posix_acl_access"


def access_of(path: Path) -> Access | None:
    """Describe a regular file; None if there is none.

    An owner or group without a name is given as a number.
    """
    try:
        found = path.lstat()
    except OSError:
        return None
    if not stat.S_ISREG(found.st_mode):
        return None
    mode = stat.S_IMODE(found.st_mode) & 0o777
    return Access(
        # With an ACL, the group's bits are the ACL's mask, and not the group's rights.
        mode=mode & ~0o070 if _has_acl(path) and not mode & 0o004 else mode,
        owner=_name(pwd.getpwuid, found.st_uid),
        group=_name(grp.getgrgid, found.st_gid),
    )


def has_closed_directory(path: Path) -> bool:
    """Tell whether a directory above `path` keeps some accounts out."""
    parents = Path(os.path.realpath(path)).parents
    try:
        return any(e.is_dir() and not e.stat().st_mode & stat.S_IXOTH for e in parents)
    except PermissionError:
        return True


def _has_acl(path: Path) -> bool:
    try:
        return _ACL in os.listxattr(path)
    except OSError:
        return False


def _name(look_up: Callable[[int], Sequence[object]], number: int) -> str:
    try:
        return str(look_up(number)[0])
    except KeyError:
        return str(number)
