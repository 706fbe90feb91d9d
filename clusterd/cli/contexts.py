"""Store contexts: one access file per remote cluster, and the current selection."""

import os
from pathlib import Path

from clusterd.cli import chosen_context
from clusterd.cli.chosen_context import CHOSEN, chosen

_SUFFIX = ".access"


def folder() -> Path:
    """Return the directory that holds this user's access files."""
    return Path(chosen_context.folder())


def names() -> list[str]:
    """Return the names of all contexts."""
    return sorted(each.stem for each in folder().glob(f"*{_SUFFIX}"))


def file_of(name: str) -> Path:
    """Return the path of a context's access file, which need not exist."""
    return folder() / f"{name}{_SUFFIX}"


def choose(name: str) -> None:
    """Make this the current context; "" selects the local daemon."""
    file = folder() / CHOSEN
    if name:
        file.write_text(f"{name}\n")
    else:
        file.unlink(missing_ok=True)


def keep(name: str, text: str) -> None:
    """Write an access file that only this user can read."""
    folder().mkdir(mode=0o700, parents=True, exist_ok=True)
    file = file_of(name)
    file.unlink(missing_ok=True)
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "w") as opened:
        opened.write(text)


def forget(name: str) -> None:
    """Delete a context, and deselect it if it was the current one."""
    file_of(name).unlink()
    if chosen() == name:
        choose("")
