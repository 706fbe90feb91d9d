"""Write output that may hold passwords, so that other accounts cannot read it."""

import os
import stat
import sys
from contextlib import suppress
from pathlib import Path


def open_private(path: str, flags: int) -> int:
    """Open a file for writing that is not public; an `opener` for `open`."""
    descriptor = os.open(path, flags, 0o600)
    try:
        _protect(descriptor, path)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def write_private_text(path: Path | str, text: str) -> None:
    """Write a file that is not public. Raises OSError."""
    with open(path, "w", encoding="utf-8", opener=open_private) as file:
        file.write(text)


def protect_stdout() -> None:
    """If stdout is redirected to a public file, leave that only to its owner.

    The shell creates the file with the umask, which usually lets everyone read it.
    """
    with suppress(OSError, ValueError, AttributeError):  # Not ours, or not a file.
        _protect(sys.stdout.fileno(), "the output file")


def _protect(descriptor: int, name: str) -> None:
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISREG(mode) and mode & stat.S_IROTH:
        os.fchmod(descriptor, mode & 0o700)
        sys.stderr.write(
            f"changed the mode of {name} from {mode & 0o777:03o} to {mode & 0o700:03o},"
            " because it may hold passwords\n"
        )
