"""Atomic and durable file operations."""

import os
import tempfile
from pathlib import Path


def write_atomically(
    path: Path, content: bytes, *, mode: int = 0o600, durable: bool = True
) -> None:
    """Replace `path` atomically; with `durable`, fsync it before returning.

    Writes a temporary file, renames it over the target and syncs the directory. If the
    write fails, the old file is untouched and the temporary file is removed.
    """
    descriptor, name = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    temporary = Path(name)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            os.fchmod(file.fileno(), mode)
            if durable:
                os.fsync(file.fileno())
        temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    if durable:
        sync_directory(path.parent)


def make_private(path: Path, *, create: bool = False) -> None:
    """Remove group and other permissions; with `create`, make a missing file 0600.

    An existing file is never opened: closing it would drop this process's POSIX locks.
    """
    try:
        mode = path.stat().st_mode
    except FileNotFoundError:
        if create:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
        return
    if mode & 0o077:
        path.chmod(mode & 0o700)


def sync_directory(path: Path) -> None:
    """Fsync a directory, making creations, renames and removals durable."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
