"""Store the credentials of remote clusters (contexts), and which one is the default."""

import os
from pathlib import Path

from clusterd.api.dry_run import stop_if_dry_run
from clusterd.cli import current_context
from clusterd.cli.current_context import CURRENT_FILE, current_name

_SUFFIX = ".access"


def directory() -> Path:
    """Return the directory that holds this user's access files."""
    return Path(current_context.config_directory())


def list_names() -> list[str]:
    """Return the names of all contexts."""
    return sorted(each.stem for each in directory().glob(f"*{_SUFFIX}"))


def access_file(name: str) -> Path:
    """Return the path of a context's access file, which need not exist."""
    return directory() / f"{name}{_SUFFIX}"


def select(name: str) -> None:
    """Make this the current context; "" selects the local daemon."""
    stop_if_dry_run()
    file = directory() / CURRENT_FILE
    if name:
        file.write_text(f"{name}\n")
    else:
        file.unlink(missing_ok=True)


def save(name: str, text: str) -> None:
    """Write an access file that only this user can read."""
    stop_if_dry_run()
    directory().mkdir(mode=0o700, parents=True, exist_ok=True)
    file = access_file(name)
    file.unlink(missing_ok=True)
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "w") as opened:
        opened.write(text)


def remove(name: str) -> None:
    """Delete a context, and deselect it if it was the current one."""
    stop_if_dry_run()
    access_file(name).unlink()
    if current_name() == name:
        select("")
