"""Check the health of a running Galera server through its `wsrep_*` status."""

import time

from clusterd.builtin_agents.galera import health
from clusterd.builtin_agents.galera.activity import Activity
from clusterd.builtin_agents.galera.election import (
    describe_problem,
    measure_flow_control,
)
from clusterd.builtin_agents.galera.mariadb import UNKNOWN_PLUGIN, SqlError, query_rows
from clusterd.builtin_agents.galera.space import read_only, unwritable
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.disk import nearly_full
from clusterd.ocf.faults import PromotedDegraded
from clusterd.ocf.process import read_text, recall, relatives, remove
from clusterd.ocf.recovery import RESTART_SECONDS, Outage

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

_QUERY_TIMEOUT = 5.0
"""Query timeout in seconds, capped at half the operation timeout."""
NO_RESPONSE = "the MariaDB server does not respond"
_TAKEOVER_SPACE = 32 << 20
"""The free bytes below which a server is no better than one with a full disk."""
_TOO_MANY, _NO_ACCESS = 1040, (1045, 1698, UNKNOWN_PLUGIN)
_STATUS = (
    "wsrep_ready",
    "wsrep_cluster_status",
    "wsrep_cluster_size",
    "wsrep_cluster_state_uuid",
    "wsrep_local_state_comment",
    "wsrep_flow_control_paused_ns",
    *health.STATUS,
)
_DIRECTORIES = ("innodb_data_home_dir", "innodb_log_group_home_dir")
_VARIABLES = ("datadir", "log_bin_basename", *_DIRECTORIES, *health.VARIABLES)
_QUERIES = [
    f"SHOW GLOBAL {kind} WHERE Variable_name IN {names}"
    for kind, names in (("STATUS", _STATUS), ("VARIABLES", _VARIABLES))
]


class GaleraServer:
    """A server, queried on its unix socket or, if that is full, on `extra_port`."""

    def __init__(
        self, call: Call, socket: str, *, extra_port: int, user: str, password: str
    ) -> None:
        self._call = call
        self._socket = socket
        self._extra_port = extra_port
        self._user = user
        self._password = password

    def check(self) -> tuple[str, dict[str, str]]:
        """Return the server's problem (empty if it is serving) and its status.

        The status includes some variables. Raises PromotedDegraded if the server
        rejects the login.
        """
        try:
            status = {row[0]: row[1] for row in self._query(*_QUERIES)}
        except SqlError as error:
            if error.code == _TOO_MANY:
                return health.NO_CONNECTION, {}
            if error.code in _NO_ACCESS:
                raise PromotedDegraded(
                    f"cannot query the server status: {error}"
                ) from None
            return str(error), {}
        except OSError as error:
            return f"{NO_RESPONSE}: {error.strerror or error}", {}
        return describe_problem(status), status

    def find_outage(
        self, status: dict[str, str], configured: "Callable[[str], str]"
    ) -> Outage | None:
        """Return why clients cannot commit, although Galera is ready; else None.

        `configured` returns the value that an option would have after a restart.
        """
        path = self._call.file("progress")
        stalled, sample = health.find_stalled(read_text(path), status, time.monotonic())
        write_file(path, sample)
        path = self._call.file("outage")
        if why := read_only(directories(status)):
            outage: Outage | None = Outage(why, is_certain=True)
        else:
            outage = health.find_refusal(status, configured)
        if outage is None and "commits" in stalled:
            outage = self._explain_stall(status, stalled, read_text(path))
        write_file(path, outage.why if outage else "")
        return outage

    def is_fit(self, status: dict[str, str]) -> bool:
        """Tell whether a server without an outage could take over from another.

        One that has stalled recently could not. If all disks are very slow, each server
        stalls in turn.
        """
        stalled_at = float(read_text(self._call.file("stalled")) or "-inf")
        has_stalled = time.monotonic() - stalled_at < RESTART_SECONDS
        is_full = unwritable(*directories(status), needed=_TAKEOVER_SPACE)
        is_synced = status.get("wsrep_local_state_comment") == "Synced"
        return is_synced and not has_stalled and not is_full

    def is_writer(self, status: dict[str, str], *, was_writer: bool) -> bool:
        """Tell whether the latest commits came from this server's clients."""
        path = self._call.file("writes")
        found, sample = health.is_writer(read_text(path), status, was_writer=was_writer)
        write_file(path, sample)
        return found

    def forget_checks(self) -> None:
        """Delete the samples of a server that has stopped or was just started."""
        for suffix in ("progress", "outage", "stalled", "writes"):
            remove(self._call.file(suffix))

    def warnings(self, status: dict[str, str], *, max_flow_control: int) -> list[str]:
        """Return what needs attention on a server that commits."""
        found = (
            self.describe_flow_control(status, allowed=max_flow_control),
            health.NO_CONNECTION if health.is_full(status) else "",
            unwritable(*directories(status)) or nearly_full(*directories(status)),
        )
        return [each for each in found if each]

    def is_receiving_sst(self) -> bool:
        """Return whether the server takes part in a state snapshot transfer."""
        return bool(self._transfer_commands())

    def is_blocked_as_donor(self, status: dict[str, str]) -> bool:
        """Tell whether it sends a full copy by `rsync`, and so holds a global lock."""
        return status.get("wsrep_local_state_comment", "").startswith("Donor") and any(
            "wsrep_sst_rsync" in each and "--bypass" not in each
            for each in self._transfer_commands()
        )

    def describe_flow_control(self, status: dict[str, str], *, allowed: int) -> str:
        """Report flow control since the last check if above `allowed` percent."""
        path = self._call.file("flow")
        share, record = measure_flow_control(read_text(path), status, time.monotonic())
        write_file(path, record)
        if share <= allowed:
            return ""
        queued = status.get("wsrep_local_recv_queue", "0")
        cause = (
            "another member"
            if queued == "0"
            else f"this node, which is {queued} write sets behind"
        )
        return f"flow control paused writes {share} % of the time, caused by {cause}"

    def _explain_stall(
        self, status: dict[str, str], stalled: set[str], previous: str
    ) -> Outage | None:
        threads = self._threads()
        outage = health.explain_stall(
            status,
            threads,
            stalled=stalled,
            has_worked=self._has_worked,
            is_donor=self.is_receiving_sst(),
            previous=previous,
        )
        is_hung = outage is not None and outage.why.startswith(health.HUNG)
        if is_hung or any(each.is_stuck_in_commit for each in threads):
            write_file(self._call.file("stalled"), f"{time.monotonic():.3f}")
        if outage is not None:
            return outage
        # A full disk alone is no outage: the tables may have free pages.
        if "rollbacks" not in stalled and (why := unwritable(*directories(status))):
            return Outage(f"{why}, and transactions fail", is_certain=True)
        if "reads" in stalled and health.is_full(status):
            return Outage(health.NO_CONNECTION)
        return None

    def _transfer_commands(self) -> list[str]:
        process = recall(self._call)
        found = relatives(self._call, process) if process else []
        commands = (read_text(f"/proc/{each.pid}/cmdline") for each in found)
        return [each for each in commands if "wsrep_sst_" in each]

    def _threads(self) -> list[health.Thread]:
        try:
            rows = self._query("SHOW PROCESSLIST")
        except (SqlError, OSError):  # The next status query reports a lasting error.
            return []
        return [health.Thread(e[1], int(e[5] or 0), e[6], e[7], e[0]) for e in rows]

    def _has_worked(self, threads: "Sequence[health.Thread]") -> bool:
        """Watch these threads; other clients may still read from a hung server."""
        if (process := recall(self._call)) is None:
            return False
        query = "SELECT id, tid FROM information_schema.processlist"
        whole = Activity(process.pid)
        try:
            rows = self._query("SET wsrep_sync_wait = 0", query)
        except (SqlError, OSError):  # It needs a temporary table on the disk.
            return whole.has_worked()
        wanted = {each.identifier for each in threads}
        tasks = [int(tid) for identifier, tid in rows if identifier in wanted]
        return Activity(process.pid, tasks).has_worked()

    def _query(self, *statements: str) -> list[list[str]]:
        try:
            return self._query_at(self._socket, statements)
        except SqlError as error:
            if error.code != _TOO_MANY or not self._extra_port:
                raise
        return self._query_at(str(self._extra_port), statements)

    def _query_at(self, where: str, statements: tuple[str, ...]) -> list[list[str]]:
        limit = min(_QUERY_TIMEOUT, self._call.timeout / 2)
        user, password = self._user, self._password
        return query_rows(
            where, statements, seconds=limit, user=user, password=password
        )


def directories(status: dict[str, str]) -> list[str]:
    """Return the directories in which a commit may need space."""
    logs = status.get("log_bin_basename", "").rpartition("/")[0]
    paths = (
        status.get("datadir", ""),
        logs,
        *(status.get(e, "") for e in _DIRECTORIES),
    )
    return [each.rstrip("/") for each in paths if each.startswith("/")]
