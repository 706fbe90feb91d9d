"""Decide from a running Galera server's status whether its clients can commit.

The monitor writes nothing to the database. A busy server is told from a stuck one by
its progress. This module does no I/O.
"""

from clusterd.ocf.recovery import Outage

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

NO_CONNECTION = "clients have used up max_connections; close some, or raise the limit"
PAUSED = "commits wait because another member has paused them by flow control"
DONATING = "commits wait for a state transfer to another member"
BACKUP = "commits wait for a backup lock, or while `wsrep_desync` is on"
HUNG = "the server commits nothing"
STALL_SECONDS = 8.0
"""How long work must wait without any progress before a check fails."""

_REFUSALS = {
    "read_only": ("OFF", "read-only"),
    "innodb_read_only": ("OFF", "innodb-read-only"),
    "tx_read_only": ("OFF", "transaction-read-only"),
    "transaction_read_only": ("OFF", "transaction-read-only"),  # From MariaDB 11.1.
    "wsrep_on": ("ON", ""),
    "wsrep_reject_queries": ("NONE", ""),
}
"""By variable: the only value at which commits are replicated, and its option."""
_COUNTERS = {
    "commits": ("wsrep_last_committed",),
    "rollbacks": ("Handler_rollback",),
    "log": ("Innodb_lsn_flushed",),
    "pages": ("Innodb_data_written",),
    "syncs": ("Innodb_data_fsyncs",),
    "reads": ("Com_select",),
}
VARIABLES = (*_REFUSALS, "max_connections")
STATUS = (
    *(name for names in _COUNTERS.values() for name in names),
    "wsrep_cluster_conf_id",
    "wsrep_flow_control_active",
    "wsrep_local_recv_queue",
    "wsrep_local_send_queue",
    "wsrep_replicated",
    "Threads_connected",
)
"""With VARIABLES, what this module needs in `status`."""

_APPLIER = "system user"
_BACKUP_LOCK = "waiting for backup lock"
_COMMIT_STATES = ("commit", "waiting for certification", "writing to binlog")
_LOCK_STATES = (
    _BACKUP_LOCK,
    "waiting for table flush",
    "waiting for table level lock",
    "waiting for table metadata lock",
    "waiting for toi ddl",
    "waiting to execute in isolation",
)
"""An applier that waits for `LOCK TABLES` can also show the last two."""
_SCHEMA_CHANGES = frozenset(
    ("ALTER", "ANALYZE", "CREATE", "DROP", "OPTIMIZE", "RENAME", "REPAIR", "TRUNCATE")
)
_SCHEMA_CHANGE_STATES = (
    "altering table",
    "committing alter table to storage engine",
    "copy to tmp table",
    "enabling keys",
)
"""A comment can fill the 100 characters that `SHOW PROCESSLIST` has of a statement."""


class Thread:
    """A row of `SHOW PROCESSLIST`."""

    def __init__(
        self, user: str, seconds: int, state: str, statement: str, identifier: str = ""
    ) -> None:
        self.identifier = identifier
        self.user = user
        self.seconds = seconds
        self.state = state.lower()
        self.statement = statement

    @property
    def is_applier(self) -> bool:
        """Whether it is one of the server's own threads, which apply write sets."""
        return self.user == _APPLIER

    @property
    def is_stuck_in_commit(self) -> bool:
        """Whether this is an applier whose commit has stalled."""
        is_late = self.seconds >= STALL_SECONDS
        return self.is_applier and self.state in _COMMIT_STATES and is_late

    @property
    def is_committing(self) -> bool:
        """Whether this is a client that waits for its commit, or for a backup lock."""
        is_slow = self.state in _COMMIT_STATES and self.seconds > 1
        is_waiting = is_slow or self.state == _BACKUP_LOCK
        return is_waiting and not self.is_applier

    @property
    def is_locked_out(self) -> bool:
        """Whether it waits for another session's lock on a table or on the server."""
        return self.state in _LOCK_STATES

    @property
    def is_changing_schema(self) -> bool:
        """Whether it runs a schema change, during which Galera commits nothing."""
        if self.state in _SCHEMA_CHANGE_STATES:
            return True
        words = self.statement.upper().split()
        is_blocked = self.state.startswith("waiting")
        return not is_blocked and not _SCHEMA_CHANGES.isdisjoint(words)


def find_refusal(
    status: "Mapping[str, str]", configured: "Callable[[str], str]"
) -> Outage | None:
    """Return the outage that a variable such as `read_only` causes, if any.

    `configured` returns the value that an option would have after a restart.
    """
    for name, (good, option) in _REFUSALS.items():
        if status.get(name, good) != good:
            # From MariaDB 12, `read-only` has several values that enable it.
            is_intended = option and configured(option) not in ("", "FALSE", "OFF")
            return Outage(f"`{name}` is {status[name]}", is_certain=not is_intended)
    return None


def find_stalled(
    before: str, status: "Mapping[str, str]", now: float
) -> tuple[set[str], str]:
    """Return which counters, such as `commits`, stand still, and a new sample.

    `before` is the previous sample, or empty; `now` is a time in seconds.
    """
    rows = (line.split() for line in before.splitlines())
    known = {(row[0], row[1]): float(row[2]) for row in rows if len(row) == 3}
    stalled, sample = set(), ""
    for kind, names in _COUNTERS.items():
        count = ",".join(status.get(name, "0") for name in names)
        since = known.get((kind, count), now)
        sample += f"{kind} {count} {since:.3f}\n"
        if now - since >= STALL_SECONDS:
            stalled.add(kind)
    return stalled, sample


def is_writer(
    before: str, status: "Mapping[str, str]", *, was_writer: bool
) -> tuple[bool, str]:
    """Tell whether the latest commits came from this server's clients; add a sample.

    `before` is the previous sample, or empty.
    """
    own = status.get("wsrep_replicated", "0")
    # A change of the membership takes a seqno too.
    views = int(status.get("wsrep_cluster_conf_id", 0))
    commits = str(int(status.get("wsrep_last_committed", 0)) - views)
    own_before, commits_before = before.split() or ("0", commits)
    is_idle = commits == commits_before
    return own != own_before or (was_writer and is_idle), f"{own} {commits}"


def is_full(status: "Mapping[str, str]") -> bool:
    """Tell whether the other connections leave none for a new client."""
    limit = int(status.get("max_connections", 0))
    return 0 < limit < int(status.get("Threads_connected", 0))


def explain_stall(
    status: "Mapping[str, str]",
    threads: "Sequence[Thread]",
    *,
    stalled: "Collection[str]",
    has_worked: "Callable[[Sequence[Thread]], bool]",
    is_donor: bool,
    previous: str = "",
) -> Outage | None:
    """Return why a server commits nothing; None if it is idle or busy.

    `stalled` are the counters that stand still. `has_worked` watches some threads for a
    while. `previous` is the reason that the last check has found, if any.
    """
    behind = int(status.get("wsrep_local_recv_queue", 0))
    is_paused = int(status.get("wsrep_local_send_queue", 0)) > 0
    # A backup takes its server out of flow control, and so blocks only local clients.
    is_desynced = status.get("wsrep_local_state_comment", "").startswith("Donor")
    is_committing = any(each.is_committing for each in threads)
    is_waiting = is_committing or is_paused or (behind and not is_desynced)
    # Clients with a short timeout leave the process list before the lock ends.
    is_waiting = is_waiting or (previous == BACKUP and is_desynced)
    is_locked_out = any(each.is_locked_out for each in threads)
    if any(e.is_changing_schema for e in threads) and (is_waiting or is_locked_out):
        return Outage("commits wait for a schema change")
    # A donor's lock stops its clients before they reach their commit.
    if is_donor and any(e.is_locked_out and not e.is_applier for e in threads):
        is_waiting = True
    if not is_waiting:
        return None
    if is_donor:
        return Outage(DONATING)
    if is_desynced or any(each.state == _BACKUP_LOCK for each in threads):
        return Outage(BACKUP)
    if is_paused and not behind:
        return Outage(PAUSED)
    appliers = [each for each in threads if each.is_applier]
    if any(each.is_locked_out for each in appliers):
        return Outage("replication waits for a table lock, such as that of a dump")
    is_applying = behind > 0 or any("row" in each.state for each in appliers)
    if _has_written(stalled, is_applying=is_applying) or has_worked(
        [each for each in threads if each.is_applier or each.is_committing]
    ):
        return None
    # A blocked applier holds up no commit until flow control begins.
    blocks_commits = is_committing or status.get("wsrep_flow_control_active") != "false"
    # Without the PROCESS privilege, `threads` has no applier, schema change or lock.
    is_certain = blocks_commits and bool(appliers)
    return Outage(f"{HUNG}, with {behind} write sets to apply", is_certain=is_certain)


def _has_written(stalled: "Collection[str]", *, is_applying: bool) -> bool:
    """Tell whether InnoDB's I/O shows progress towards a commit."""
    if "pages" not in stalled:
        return True
    if "log" not in stalled:  # New clients also write it, before they wait to commit.
        return is_applying
    return "syncs" not in stalled
