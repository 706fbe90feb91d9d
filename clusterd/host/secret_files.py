"""Secrets of this machine: one file each, readable by root alone.

A parameter `secret:NAME` stands for what the file NAME says.
"""

from collections.abc import Iterable
from pathlib import Path

from clusterd.host.files import write_atomically

SECRETS_DIRECTORY = Path("/etc/clusterd/secrets")
PREFIX = "secret:"


class SecretUnavailableError(Exception):
    """A secret cannot be read; the text says why."""


def read_secret(directory: Path, name: str) -> str:
    """Return what a secret says. Raises NoSecret."""
    file = _file(directory, name)
    try:
        if file.stat().st_mode & 0o077:
            raise SecretUnavailableError(
                f"{file} can be read by others: chmod 600 {file}"
            )
        return file.read_text(encoding="utf-8").rstrip("\n")
    except (OSError, UnicodeDecodeError) as error:
        reason = error.strerror if isinstance(error, OSError) else "no text"
        raise SecretUnavailableError(
            f"no secret `{name}` on this node: {file}: {reason}"
        ) from None


def write_secret(directory: Path, name: str, value: str | None) -> None:
    """Keep a secret, or forget it. Raises OSError, NoSecret."""
    file = _file(directory, name)
    if value is None:
        file.unlink(missing_ok=True)
        return
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_atomically(file, value.encode(), mode=0o600)


def missing_secrets(directory: Path, values: Iterable[str]) -> tuple[str, ...]:
    """Return which secrets these parameters need and this machine does not have."""
    names = {e.removeprefix(PREFIX) for e in values if e.startswith(PREFIX)}
    return tuple(sorted(name for name in names if not _has(directory, name)))


def _has(directory: Path, name: str) -> bool:
    try:
        read_secret(directory, name)
    except SecretUnavailableError:
        return False
    return True


def _file(directory: Path, name: str) -> Path:
    if not name or "/" in name or name.startswith("."):
        raise SecretUnavailableError(f"`{name}` cannot be the name of a secret")
    return directory / name
