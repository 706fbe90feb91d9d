"""Replace files as root in directories that other users may be able to change.

Every access goes through a descriptor of the directory, so a path cannot be redirected
between a check and the write.
"""

import contextlib
import errno
import hashlib
import os
import secrets
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

DIRECTORY_MODE = 0o755
_SYMLINKS_MAX = 40
_OPEN_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW


@dataclass(frozen=True, slots=True, kw_only=True)
class FileFacts:
    """The SHA-256, permission bits and owner of a regular file."""

    digest: str
    mode: int
    uid: int
    gid: int


class Directory:
    """An open directory. All methods raise OSError."""

    def __init__(self, descriptor: int, path: Path) -> None:
        self._descriptor = descriptor
        self.path = path
        """Without symbolic links."""

    def inspect(self, name: str) -> FileFacts | None:
        """Describe a regular file; None if there is no entry of that name."""
        try:
            kind = os.lstat(name, dir_fd=self._descriptor).st_mode
        except FileNotFoundError:
            return None
        if stat.S_ISLNK(kind):
            target = os.readlink(name, dir_fd=self._descriptor)
            text = f"is a symbolic link to {target}; remove it, or use that path"
            raise OSError(errno.ELOOP, f"{self.path / name} {text}")
        if not stat.S_ISREG(kind):
            raise OSError(errno.EINVAL, f"{self.path / name} is not a regular file")
        flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
        with os.fdopen(os.open(name, flags, dir_fd=self._descriptor), "rb") as file:
            found = os.fstat(file.fileno())
            return FileFacts(
                digest=hashlib.file_digest(file, "sha256").hexdigest(),
                mode=stat.S_IMODE(found.st_mode),
                uid=found.st_uid,
                gid=found.st_gid,
            )

    def write(self, name: str, content: bytes, facts: FileFacts) -> None:
        """Replace a file atomically and durably, with the mode and owner of `facts`."""
        temporary = f".{name}.{secrets.token_hex(4)}"
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        descriptor = os.open(temporary, flags, 0o600, dir_fd=self._descriptor)
        try:
            with os.fdopen(descriptor, "wb") as file:
                file.write(content)
                file.flush()
                _set_owner(descriptor, facts)
                os.fchmod(descriptor, facts.mode)
                os.fsync(descriptor)
            self.rename(temporary, name)
        except OSError:
            self.remove(temporary)
            raise

    def link(self, name: str, other: str) -> None:
        """Give a file a second name, which keeps it when `name` is replaced."""
        at = self._descriptor
        with contextlib.suppress(FileNotFoundError):
            os.unlink(other, dir_fd=at)
        os.link(name, other, src_dir_fd=at, dst_dir_fd=at, follow_symlinks=False)
        os.fsync(at)

    def set_access(self, name: str, facts: FileFacts) -> None:
        """Set the mode and owner of a file, without following a symbolic link."""
        flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
        descriptor = os.open(name, flags, dir_fd=self._descriptor)
        try:
            _set_owner(descriptor, facts)
            os.fchmod(descriptor, facts.mode)
        finally:
            os.close(descriptor)

    def inspect_own(self, name: str) -> FileFacts | None:
        """Describe a regular file that has no other name; None for any other entry."""
        found = os.lstat(name, dir_fd=self._descriptor)
        is_own = stat.S_ISREG(found.st_mode) and found.st_nlink == 1
        return self.inspect(name) if is_own else None

    def names(self, prefix: str) -> list[str]:
        """Return the entries whose names begin with `prefix`."""
        names = os.listdir(self._descriptor)  # noqa: PTH208  # By descriptor.
        return [each for each in names if each.startswith(prefix)]

    def rename(self, name: str, other: str) -> None:
        """Rename a file atomically and durably."""
        os.rename(name, other, src_dir_fd=self._descriptor, dst_dir_fd=self._descriptor)
        os.fsync(self._descriptor)

    def remove(self, name: str) -> None:
        """Remove a file durably, if it exists."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(name, dir_fd=self._descriptor)
            os.fsync(self._descriptor)


@contextlib.contextmanager
def open_directory(path: Path, *, create: bool = False) -> Iterator[Directory]:
    """Open an absolute path; `create` makes missing directories. Raises OSError.

    A symbolic link is followed only if it belongs to root or to this process's user.
    """
    left, reached, links = list(path.parts), Path("/"), 0
    descriptor = os.open("/", _OPEN_DIRECTORY)
    try:
        while left:
            part = left.pop(0)
            target = _link_target(descriptor, part, reached / part, create=create)
            if target is None:
                inner = os.open(part, _OPEN_DIRECTORY, dir_fd=descriptor)
                os.close(descriptor)
                descriptor = inner
                reached = reached.parent if part == ".." else reached / part
                continue
            if (links := links + 1) > _SYMLINKS_MAX:
                raise OSError(errno.ELOOP, f"{path} has too many symbolic links")
            left[:0] = target.parts
        yield Directory(descriptor, reached)
    finally:
        os.close(descriptor)


def _link_target(parent: int, name: str, path: Path, *, create: bool) -> Path | None:
    """Return the target of a trusted symbolic link, or None for a directory."""
    try:
        entry = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=parent)
    except FileNotFoundError:
        if not create:
            raise
        os.mkdir(name, DIRECTORY_MODE, dir_fd=parent)
        made = os.open(name, _OPEN_DIRECTORY, dir_fd=parent)
        try:
            os.fchmod(made, DIRECTORY_MODE)  # Whatever the umask is.
        finally:
            os.close(made)
        os.fsync(parent)
        return None
    try:
        found = os.fstat(entry)
        if stat.S_ISDIR(found.st_mode):
            return None
        if not stat.S_ISLNK(found.st_mode):
            raise OSError(errno.ENOTDIR, f"{path} is not a directory")
        if found.st_uid not in (0, os.geteuid()):
            text = f"{path} is a symbolic link that does not belong to root"
            raise OSError(errno.EPERM, text)
        return Path(os.readlink("", dir_fd=entry))
    finally:
        os.close(entry)


def _set_owner(descriptor: int, facts: FileFacts) -> None:
    try:
        os.fchown(descriptor, facts.uid, facts.gid)
    except OSError as error:
        text = f"cannot set the owner to {facts.uid}:{facts.gid}: {error.strerror}"
        raise OSError(error.errno, text) from None
