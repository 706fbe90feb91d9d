"""Warn before a service's file system is full."""

import os

_LOW_BYTES = 10 << 30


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
