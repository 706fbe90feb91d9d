"""Keep the files of `host.storage.secret_files` at the revisions that the log records.

A value is first staged under its stamp, and copied to the secret's file once the log
names that stamp. Other members fetch the staged copy, so a local edit does not spread.
"""

import contextlib
import hmac
import json
import threading
from collections.abc import Collection, Iterator
from dataclasses import asdict
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.host.storage.secret_files import (
    SecretUnavailableError,
    has_secret,
    read_secret,
    write_secret,
)
from clusterd.model.secrets import SecretRevision

STAGED = ".revisions"
"""The subdirectory of the secrets directory with the values by stamp."""
_CLOSE_TIMEOUT = 5.0


class SecretStore:
    """The staged and installed revisions on this node.

    Methods that write raise OSError or SecretUnavailableError.
    """

    def __init__(self, directory: Path, index: Path) -> None:
        """Read `index`; without it, every secret is installed again."""
        self._directory, self._staged = directory, directory / STAGED
        self._index = index
        self._writing, self._is_closed = threading.Lock(), False
        self.position = (0, 0)
        """The term and index of the state from which the last change came."""
        self.installed: dict[str, SecretRevision] = {}
        """Replaced at each change, so that another thread can read it."""
        with contextlib.suppress(OSError, ValueError, TypeError, AttributeError):
            term, number, found = json.loads(index.read_bytes())
            self.installed = {k: SecretRevision(**v) for k, v in found.items()}
            self.position = (int(term), int(number))

    @property
    def is_empty(self) -> bool:
        """Whether nothing was ever staged or installed."""
        return not self.installed and not self._staged.exists()

    def stage(self, stamp: str, value: str) -> None:
        """Store a value durably, without using it."""
        with self._write_access():
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_secret(self._staged, stamp, value)

    def staged_value(self, stamp: str) -> str | None:
        """Return the value with this stamp, or None."""
        try:
            return read_secret(self._staged, stamp)
        except SecretUnavailableError:
            return None

    def digests(self, key: str) -> dict[str, str]:
        """Return the HMAC of each readable secret file, by name."""
        found = {}
        for file in self._directory.glob("[!.]*"):
            with contextlib.suppress(SecretUnavailableError):
                value = read_secret(self._directory, file.name).encode(errors="replace")
                found[file.name] = hmac.new(key.encode(), value, "sha256").hexdigest()
        return found

    def replicated_files(self) -> list[Path]:
        """Return the secret files with a value from the cluster, and no local edit."""
        return [
            self._directory / name
            for name, each in self.installed.items()
            if each.stamp and (value := self.staged_value(each.stamp)) is not None
            if has_secret(self._directory, name, value)
        ]

    def unused_stamps(self, wanted: Collection[SecretRevision]) -> set[str]:
        """Return the staged values that are neither wanted nor installed."""
        used = {each.stamp for each in (*wanted, *self.installed.values())}
        return {each.name for each in self._staged.glob("[!.]*")} - used

    def discard(self, stamp: str) -> None:
        """Delete a staged value."""
        with contextlib.suppress(OSError):  # It stays among `unused_stamps`.
            (self._staged / stamp).unlink()

    def is_installed(self, name: str, revision: SecretRevision) -> bool:
        """Tell whether a revision was installed and its files are still there."""
        return self.installed.get(name) == revision and (
            not revision.stamp
            or (
                has_secret(self._directory, name)
                and has_secret(self._staged, revision.stamp)
            )
        )

    def install(
        self, name: str, revision: SecretRevision | None, position: tuple[int, int]
    ) -> None:
        """Write a staged revision, or delete the secret; None also forgets it."""
        stamp, before = revision.stamp if revision else "", self.installed.get(name)
        value = read_secret(self._staged, stamp) if stamp else None
        with self._write_access():
            # A file that appeared after the deletion was written by hand.
            if revision is not None or before is None or before.stamp:
                write_secret(self._directory, name, value)
            installed = {k: v for k, v in self.installed.items() if k != name}
            if revision is not None:
                installed[name] = revision
            self.installed, self.position = installed, position
            index = [*position, {k: asdict(v) for k, v in installed.items()}]
            with contextlib.suppress(OSError):  # A restart then installs it once more.
                write_atomically(self._index, json.dumps(index).encode())
        if before is not None and before.stamp not in ("", stamp):
            self.discard(before.stamp)

    def close(self) -> None:
        """Wait for the write of another thread, and refuse further ones."""
        self._is_closed = True
        if self._writing.acquire(timeout=_CLOSE_TIMEOUT):
            self._writing.release()

    @contextlib.contextmanager
    def _write_access(self) -> Iterator[None]:
        with self._writing:
            if self._is_closed:
                raise SecretUnavailableError("the daemon is stopping")
            yield
