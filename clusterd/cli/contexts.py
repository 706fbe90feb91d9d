"""Store the credentials of remote clusters (contexts), select one, and connect."""

import os
from pathlib import Path

from clusterd.api.access_file import Access, AccessFileError, parse_access_file
from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.tls_client import TlsClient
from clusterd.cli import current_context
from clusterd.cli.current_context import CURRENT_FILE, current_name
from clusterd.cli.errors import CommandLineError, file_errors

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


def require(name: str) -> None:
    """Raise CommandLineError unless the context exists."""
    if name not in list_names():
        known = ", ".join(list_names()) or "none"
        raise CommandLineError(f'no context "{name}"; available: {known}')


def read(name: str) -> Access:
    """Return a context's credentials. Raises CommandLineError."""
    require(name)
    try:
        return parse_access_file(access_file(name).read_text())
    except (OSError, AccessFileError) as error:
        raise CommandLineError(f"{access_file(name)}: {error}") from None


def connect_context(name: str, grace: float) -> TlsClient:
    """Return a client. Raises CommandLineError if the context is missing or invalid."""
    with file_errors(access_file(name)):
        return TlsClient(read(name), access_file(name), grace)
