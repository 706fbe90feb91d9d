"""Read a Galera member's position and history from its data directory."""

# ruff: noqa: PTH110, PTH112, PTH116, PTH208
# pathlib would cost every monitor 9 ms.
import os
import time
from contextlib import suppress

from clusterd.builtin_agents.galera.election import (
    EMPTY,
    PARTIAL,
    STANDALONE,
    Position,
    first_error,
    has_uuid,
    mark_safe_to_bootstrap,
    parse_position,
    parse_recovery,
    parse_state,
)
from clusterd.ocf.faults import Failed
from clusterd.ocf.safe_files import open_file, remove_file, replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_SYSTEM = ("mysql", "performance_schema", "sys", "lost+found")
_EMPTY_TABLE = 8192
"""The size in bytes of an Aria data file without rows."""
_NOT_TRANSFERRED = ("lost+found", ".snapshot", ".zfs")
_ARCHIVES = frozenset(("dump", "sql", "tar", "tgz", "xb", "xbstream", "zip"))


class DataDirectory:
    """The data directory of a stopped MariaDB server."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._state_path = f"{path}/grastate.dat"
        self._view_path = f"{path}/gvwstate.dat"
        self._history_path = f"{path}/clusterd-history"
        # A transfer by `mariadb-backup` deletes the files that have another ending.
        self._join_path = f"{path}/clusterd-sst_in_progress"

    @property
    def is_created(self) -> bool:
        """Whether the system tables have been installed."""
        return os.path.isdir(f"{self.path}/mysql")

    @property
    def was_member(self) -> bool:
        """Whether a Galera server has run on this directory."""
        return os.path.exists(self._state_path)

    @property
    def saved_position(self) -> Position | None:
        """The position after a clean shutdown; otherwise None."""
        return parse_state(read_from(self._state_path))

    @property
    def has_crashed_in_cluster(self) -> bool:
        """Whether the last server ended without leaving its primary component."""
        return os.path.exists(self._view_path)

    @property
    def has_unfinished_join(self) -> bool:
        """Whether the last attempt to join has failed or was interrupted."""
        return os.path.exists(self._join_path)

    @property
    def has_data(self) -> bool:
        """Whether it has more than the package installs."""
        return self.was_member or self._has_databases()

    @property
    def has_plugins(self) -> bool:
        """Whether `INSTALL SONAME` has been used."""
        table = f"{self.path}/mysql/plugin.MAD"
        return os.path.exists(table) and os.stat(table).st_size > _EMPTY_TABLE

    @property
    def stamp(self) -> str:
        """A text that changes when the data is replaced. Its first line is the path."""
        names = ("grastate.dat", "mysql", "ibdata1")
        paths = filter(os.path.exists, (f"{self.path}/{name}" for name in names))
        changed = (str(os.stat(path).st_ctime_ns) for path in paths)
        flags = f"{self._has_databases()} {self.has_unfinished_join}"
        return "\n".join((self.path, flags, *changed))

    @property
    def history(self) -> str | None:
        """The bootstraps of this data (see `galera.history`); None if not recorded."""
        is_recorded = os.path.exists(self._history_path)
        return read_from(self._history_path).strip() if is_recorded else None

    def record_history(self, history: str) -> None:
        """Store the bootstraps of this data."""
        if history != self.history:
            self._write(self._history_path, f"{history}\n")

    def begin_join(self, state: str) -> None:
        """Record that the cluster has all this data, so a transfer may overwrite it.

        `state` is what `describe` has returned for it.
        """
        self._write(self._join_path, f"{state}\n{self._innodb_files()}")

    def accept_changes(self, ahead: float = 0.0) -> None:
        """Record that an unfinished join has made all changes until now.

        While it runs, `ahead` covers the seconds until the next call, which a power
        failure may prevent.
        """
        self._date_join(time.time() + ahead)  # noqa: TID251  # The clock of file times.

    def overwrite_refusal(self) -> str:
        """Return why a full transfer must not replace data without a position."""
        if self._has_changed_since_join():
            return (
                f"files in {self.path} have changed since its state transfer was"
                " interrupted, and the next one would overwrite them. Stop the instance"
                " and empty the directory; to use a complete backup there, delete only"
                " `clusterd-sst_in_progress`"
            )
        if self.has_unfinished_join or not os.path.isdir(self.path):
            return ""
        for name in sorted(os.listdir(self.path)):
            if not _ARCHIVES.isdisjoint(name.split(".")[1:]):
                return f"a state transfer may delete {self.path}/{name}; move it away"
        return ""

    def end_join(self) -> None:
        """Record that the data may get commits of its own from now on."""
        remove_file(self._join_path)

    def describe(self, recover: "Callable[[], str]") -> str:
        """Return the state to publish: a position, EMPTY, PARTIAL or STANDALONE.

        `recover` runs `mariadbd --wsrep-recover` and returns its output; it is called
        unless the server shut down cleanly. Raises Failed if the position cannot be
        recovered, unless a transfer has begun to replace the data.
        """
        has_changed = self._has_changed_since_join()
        try:
            return self._describe(recover)
        finally:  # The recovery writes to the files.
            if has_changed:
                self._date_join(0.0)
            else:
                self.accept_changes()

    def allow_bootstrap(self) -> None:
        """Set `safe_to_bootstrap` after this node has won the election."""
        state = read_from(self._state_path)
        if not state:
            return
        with open(self._state_path, "rb", opener=open_file) as file:
            old = os.fstat(file.fileno())
        replace_file(
            self._state_path,
            mark_safe_to_bootstrap(state),
            mode=old.st_mode & 0o666,
            owner=(old.st_uid, old.st_gid),
        )

    def remove_saved_view(self) -> None:
        """Delete `gvwstate.dat`, so that the server joins with a new identity.

        The file only serves automatic recovery of the primary component. The other
        members still wait for the crashed identity and would reject it for 15 s.
        """
        remove_file(self._view_path)

    def _describe(self, recover: "Callable[[], str]") -> str:
        saved = read_from(self._state_path)
        position = parse_state(saved)
        if position is None and self.is_created:
            # Galera removes the UUID before it asks for a transfer, until that is over.
            is_interrupted = self.has_unfinished_join and not has_uuid(saved)
            find = self._own_position if is_interrupted else self._position
            position = find(recover)
        if position is not None:
            return str(position)
        if not self._has_databases():
            return EMPTY
        return PARTIAL if self.has_unfinished_join else STANDALONE

    def _date_join(self, seconds: float) -> None:
        # If this fails, the member refuses the next transfer; a stop must go on.
        with suppress(OSError):
            os.utime(self._join_path, (seconds, seconds), follow_symlinks=False)

    def _has_changed_since_join(self) -> bool:
        """Tell whether something other than the unfinished join has changed a file."""
        if not self.has_unfinished_join:
            return False
        until = os.stat(self._join_path).st_mtime
        # A restore can preserve the time of the last modification, but not this one.
        return any(
            each.stat(follow_symlinks=False).st_ctime > until
            for each in _data_files(self.path)
            if each.path != self._join_path
        )

    def _position(self, recover: "Callable[[], str]") -> Position | None:
        output = recover()
        try:
            return parse_recovery(output)
        except ValueError as error:
            raise Failed(f"{error} from {self.path}: {first_error(output)}") from None

    def _own_position(self, recover: "Callable[[], str]") -> Position | None:
        """Return the position, unless a transfer has begun to replace the data.

        It copies the tables last, so a partial copy can have the donor's position.
        """
        state, _, files = read_from(self._join_path).partition("\n")
        is_untouched = files == self._innodb_files()
        try:
            found, own = self._position(recover), parse_position(state)
        except Failed:
            if is_untouched:
                raise
            return None
        finally:
            if is_untouched:  # The recovery writes to the files.
                self.begin_join(state)
        is_same = found and own and (found.uuid, found.seqno) == (own.uuid, own.seqno)
        # Without `files`, they are in another directory.
        return found if is_same or (files and is_untouched) else None

    def _innodb_files(self) -> str:
        """Return a text that changes when InnoDB's shared files are written."""
        paths = (f"{self.path}/{name}" for name in ("ibdata1", "ib_logfile0"))
        found = map(os.stat, filter(os.path.exists, paths))
        return " ".join(f"{each.st_size}:{each.st_mtime_ns}" for each in found)

    def _write(self, path: str, text: str) -> None:
        """Write a file as the directory's owner, so that a transfer can replace it."""
        folder = os.stat(self.path)
        owner = (folder.st_uid, folder.st_gid)
        replace_file(path, text, mode=0o660, owner=owner, durable=True)

    def _has_databases(self) -> bool:
        if not os.path.isdir(self.path):
            return False
        return any(
            name != "test" or set(os.listdir(f"{self.path}/test")) - {"db.opt"}
            for name in os.listdir(self.path)
            if name not in _SYSTEM
            and not name.startswith((".", "#"))
            and os.path.isdir(f"{self.path}/{name}")
        )


def _data_files(path: str) -> "Iterator[os.DirEntry[str]]":
    """Yield the files in and below a directory that a transfer may replace."""
    with os.scandir(path) as entries:
        for each in entries:
            if each.name in _NOT_TRANSFERRED or each.name.endswith((".err", ".log")):
                continue
            if each.is_dir(follow_symlinks=False):
                yield from _data_files(each.path)
            else:
                yield each


def read_from(path: str, offset: int = 0) -> str:
    """Return a file's text. Raises for an unsafe file: that is not "no data"."""
    try:
        with open(path, "rb", opener=open_file) as file:
            file.seek(offset)
            return file.read().decode(errors="replace")
    except (FileNotFoundError, NotADirectoryError):
        return ""
