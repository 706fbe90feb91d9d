"""Check a service's file system: its free space, and that it reads and writes."""

import errno
import fcntl
import os

from clusterd.ocf.attempt import answer
from clusterd.ocf.call import Call
from clusterd.ocf.recovery import Outage

_LOW_BYTES = 10 << 30
_DEAD = (errno.EIO, errno.EROFS, errno.ENODEV, errno.ENXIO, errno.ENOTCONN)
"""A file system with these errors has shut down, or has lost its device or daemon."""
_NO_EVIDENCE = (
    *(errno.EACCES, errno.EPERM),  # NFS and FUSE may refuse root.
    *(errno.EOPNOTSUPP, errno.EISDIR),  # They may also lack unnamed files.
    *(errno.ENOSPC, errno.EDQUOT),  # The service may still overwrite its files.
)


def nearly_full(*paths: str) -> str:
    """Name the first path with less than a tenth and less than 10 GiB free; else "".

    The blocks that only root may use do not count as free. A missing path is skipped.
    """
    for path in paths:
        try:
            found = os.statvfs(path)
        except OSError:
            continue
        size = found.f_blocks * found.f_frsize
        if found.f_bavail * found.f_frsize < min(size // 10, _LOW_BYTES):
            return f"the file system of {path} is nearly full"
        if found.f_favail < found.f_files // 100:
            return f"the file system of {path} has nearly no free inodes"
    return ""


def find_io_outage(
    call: Call, directory: str, seconds: float, *, writes: bool = True
) -> Outage | None:
    """Read a directory, and sync an unnamed file in it; return what has failed.

    Only an I/O error is certain. A write that hangs is not, because a snapshot freezes
    the file system too. No new test begins while an earlier one hangs.
    """
    lock = os.open(call.file("io-test"), os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # The child inherits it.
        found = answer(lambda: _test_io(directory, writes=writes), seconds)
    except BlockingIOError:
        found = ""
    finally:
        os.close(lock)
    if not found:
        return Outage(f"the file system of {directory} does not respond")
    number, _, verb = found.partition(" ")
    if not int(number) or int(number) in _NO_EVIDENCE:
        return None
    why = f"cannot {verb} {directory}: {os.strerror(int(number))}"
    return Outage(why, is_certain=int(number) in _DEAD)


def _test_io(directory: str, *, writes: bool) -> str:
    """Return the error number, which is 0 on success, and what was tried last."""
    verb, flags = "read", 0
    try:
        flags = os.statvfs(directory).f_flag  # Unlike a directory, this is not cached.
        with os.scandir(directory) as entries:
            next(entries, None)
        if writes:
            verb = "write to"
            file = os.open(directory, os.O_TMPFILE | os.O_WRONLY, 0o600)
            os.write(file, b"\0")
            os.fsync(file)
    except OSError as error:
        # A read-only export or subvolume refuses writes on a writable mount.
        if error.errno != errno.EROFS or flags & os.ST_RDONLY:
            return f"{error.errno} {verb}"
    return f"0 {verb}"
