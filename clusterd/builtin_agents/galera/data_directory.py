"""Read a Galera member's replication position from its data directory."""

# ruff: noqa: PTH112, PTH208
# pathlib would cost every monitor 9 ms.
import os

from clusterd.builtin_agents.galera.election import (
    EMPTY,
    STANDALONE,
    first_error,
    mark_safe_to_bootstrap,
    parse_recovery,
    parse_state,
)
from clusterd.ocf.faults import Failed
from clusterd.ocf.safe_files import open_file, remove_file, replace_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable

_SYSTEM = ("mysql", "performance_schema", "sys", "test", "lost+found")


class DataDirectory:
    """The data directory of a stopped MariaDB server."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._state_path = f"{path}/grastate.dat"

    @property
    def is_created(self) -> bool:
        """Whether the system tables have been installed."""
        return os.path.isdir(f"{self.path}/mysql")

    def describe(self, recover: "Callable[[], str]") -> str:
        """Return the state to publish: a position, EMPTY or STANDALONE.

        `recover` runs `mariadbd --wsrep-recover` and returns its output; it is called
        unless the server shut down cleanly. Raises Failed if the position cannot be
        recovered.
        """
        state = self._read_state()
        position = parse_state(state)
        if position is None and self.is_created:
            output = recover()
            try:
                position = parse_recovery(output)
            except ValueError as error:
                why = first_error(output)
                raise Failed(f"{error} from {self.path}: {why}") from None
        if position is not None:
            return str(position)
        # A former member has a state file. If it has no position, its data is the
        # remains of an interrupted state transfer and can be discarded.
        return STANDALONE if self._has_databases() and not state else EMPTY

    def allow_bootstrap(self) -> None:
        """Set `safe_to_bootstrap` after this node has won the election."""
        state = self._read_state()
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
        remove_file(f"{self.path}/gvwstate.dat")

    def _read_state(self) -> str:
        """Return `grastate.dat`. Raises for an unsafe file: that is not "no data"."""
        try:
            with open(self._state_path, "rb", opener=open_file) as file:
                return file.read().decode(errors="replace")
        except (FileNotFoundError, NotADirectoryError):
            return ""

    def _has_databases(self) -> bool:
        if not os.path.isdir(self.path):
            return False
        return any(
            os.path.isdir(f"{self.path}/{name}") and not name.startswith((".", "#"))
            for name in os.listdir(self.path)
            if name not in _SYSTEM
        )
