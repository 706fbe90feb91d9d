"""File access that a service account cannot redirect with symlinks or hard links.

Agents run as root and work in directories that the service's account can write. Every
path here is resolved one component at a time through directory descriptors, so a
component cannot be swapped between the check and its use.

A symlink is followed freely if root (or the agent's own user) owns both the link and
its directory. Any other link is followed only to something that the account in control
of the link owns: `mnesia -> /data/mnesia` keeps working, `mnesia -> /etc` is refused.
"""

import errno
import os
import stat

_LINKS_MAX = 40
"""Symlinks followed for one path; the kernel's limit, see path_resolution(7)."""
_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW


class UnsafePathError(PermissionError):
    """A path leads through a link or special file that another account controls."""

    def __init__(self, path: str, cause: str) -> None:
        super().__init__(errno.EACCES, f"unsafe path ({cause})", path)


class _Resolver:
    """Resolves one path. Owns the descriptors it returns until the `with` ends."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._descriptors: list[int] = []
        self._links = 0

    def __enter__(self) -> "_Resolver":
        return self

    def __exit__(self, _kind: object, error: object, _trace: object) -> None:
        for descriptor in self._descriptors:
            os.close(descriptor)
        if isinstance(error, OSError) and error.filename is not None:
            error.filename = self._path  # Otherwise it names a single component.

    def parent(
        self, path: str, start: int | None = None, *, create: bool = False
    ) -> tuple[int, str]:
        """Return the directory that holds the last component, and that component."""
        if not path:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)
        if path.startswith("/") or start is None:
            start = self._open(None, "/" if path.startswith("/") else ".")
        *directories, last = [name for name in path.split("/") if name] or ["."]
        for name in directories:
            if create:
                _make_directory(start, name)
            _, _, start = self.follow(start, name)
        return start, last

    def follow(
        self, directory: int, name: str, *, missing_ok: bool = False
    ) -> tuple[int, str, int]:
        """Follow `name` if it is a link; return directory, name and O_PATH descriptor.

        With `missing_ok` the descriptor is -1 for a file that does not exist.
        """
        try:
            entry = self._open(directory, name)
        except FileNotFoundError:
            if missing_ok:
                return directory, name, -1
            raise
        link = os.fstat(entry)
        if not stat.S_ISLNK(link.st_mode):
            return directory, name, entry
        self._links += 1
        if self._links > _LINKS_MAX:
            raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), self._path)
        target = os.readlink("", dir_fd=entry)
        found = self.follow(*self.parent(target, directory), missing_ok=missing_ok)
        # The owner of a directory can rename a link in it, whoever created the link.
        accounts = {link.st_uid, os.fstat(directory).st_uid} - {0, os.geteuid()}
        if accounts and target != os.devnull:
            owner = os.fstat(found[2]).st_uid if found[2] >= 0 else None
            if accounts != {owner}:
                cause = f"uid {min(accounts)} can change symlink `{name}`"
                raise UnsafePathError(
                    self._path, f"{cause} but does not own the file it points to"
                )
        return found

    def _open(self, directory: int | None, name: str) -> int:
        descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=directory)
        self._descriptors.append(descriptor)
        return descriptor


def open_file(path: str, flags: int, mode: int = 0o666) -> int:
    """Open a file like `os.open`; also usable as the `opener` of the built-in `open`.

    In a directory that another account can write, a hard link to somebody else's file
    is refused, and a FIFO cannot block the agent.
    """
    with _Resolver(path) as resolver:
        directory, name, _ = resolver.follow(
            *resolver.parent(path), missing_ok=bool(flags & os.O_CREAT)
        )
        holder = os.fstat(directory)
        flags |= os.O_NOFOLLOW | os.O_NOCTTY
        if holder.st_uid in (0, os.geteuid()) and not holder.st_mode & 0o022:
            return os.open(name, flags, mode, dir_fd=directory)
        careful = flags & ~os.O_TRUNC | os.O_NONBLOCK
        descriptor = os.open(name, careful, mode, dir_fd=directory)
    try:
        _check_shared_file(path, os.fstat(descriptor), holder, flags)
        os.set_blocking(descriptor, not flags & os.O_NONBLOCK)
        if flags & os.O_TRUNC:
            os.ftruncate(descriptor, 0)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def _check_shared_file(
    path: str, file: os.stat_result, directory: os.stat_result, flags: int
) -> None:
    if not stat.S_ISREG(file.st_mode):
        if not flags & os.O_WRONLY:  # A log may be a FIFO that has a reader.
            raise UnsafePathError(path, "not a regular file")
    elif file.st_nlink > 1 and (file.st_uid == 0 or file.st_uid != directory.st_uid):
        raise UnsafePathError(
            path, "the file is a hard link in a directory that other users can write to"
        )


def replace_file(
    path: str,
    text: str,
    *,
    mode: int = 0o666,
    owner: tuple[int, int] | None = None,
    durable: bool = False,
) -> None:
    """Replace a file atomically. A link at `path` is replaced, not followed.

    `mode` is reduced by the umask; `owner` is a uid and a gid. With `durable`, a power
    failure leaves the old or the new text, not an empty file.
    """
    with _Resolver(path) as resolver:
        directory, name = resolver.parent(path)
        draft = f"{name}.{os.getpid()}"
        _unlink(directory, draft)
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        descriptor = os.open(draft, flags, mode, dir_fd=directory)
        try:
            with os.fdopen(
                descriptor, "w", encoding="utf-8", errors="surrogateescape"
            ) as file:
                file.write(text)
                if owner is not None:
                    os.fchown(descriptor, *owner)
                if durable:
                    file.flush()
                    os.fsync(descriptor)
            os.replace(draft, name, src_dir_fd=directory, dst_dir_fd=directory)
        except OSError:
            _unlink(directory, draft)
            raise


def remove_file(path: str) -> None:
    """Remove a file or a link; one that does not exist is not an error."""
    try:
        with _Resolver(path) as resolver:
            _unlink(*resolver.parent(path))
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ENAMETOOLONG):
            raise


def rename_entry(path: str, new_name: str) -> None:
    """Rename a file or directory within its parent directory."""
    with _Resolver(path) as resolver:
        directory, name = resolver.parent(path)
        os.rename(name, new_name, src_dir_fd=directory, dst_dir_fd=directory)


def make_directories(path: str, *, owner: tuple[int, int] | None = None) -> None:
    """Create a directory and its parents. `owner` applies to it only if it is new."""
    with _Resolver(path) as resolver:
        directory, name = resolver.parent(path, create=True)
        is_new = _make_directory(directory, name)
        if is_new and owner is not None:
            descriptor = os.open(name, _DIRECTORY, dir_fd=directory)
            try:
                os.fchown(descriptor, *owner)
            finally:
                os.close(descriptor)
        elif not stat.S_ISDIR(os.fstat(resolver.follow(directory, name)[2]).st_mode):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), path)


def check_path(path: str) -> None:
    """Raise OSError unless `path` exists and is safe to resolve.

    For paths that are handed to another program, which resolves them again later.
    """
    with _Resolver(path) as resolver:
        resolver.follow(*resolver.parent(path))


def _make_directory(parent: int, name: str) -> bool:
    """Create a directory; return False if the name exists."""
    try:
        os.mkdir(name, 0o755, dir_fd=parent)
    except FileExistsError:
        return False
    return True


def _unlink(directory: int, name: str) -> None:
    try:
        os.unlink(name, dir_fd=directory)
    except FileNotFoundError:
        return
