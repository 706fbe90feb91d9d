"""Check the health of a running Galera server through its `wsrep_*` status."""

import time

from clusterd.builtin_agents.galera.election import (
    describe_problem,
    measure_flow_control,
)
from clusterd.builtin_agents.galera.mariadb import SqlError, query_mariadb
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.faults import PromotedDegraded
from clusterd.ocf.process import read_text, recall, relatives

_QUERY_TIMEOUT = 5.0
"""Query timeout in seconds, capped at half the operation timeout."""
_TOO_MANY, _NO_ACCESS = 1040, (1045, 1698)
_STATUS = (
    "SHOW STATUS WHERE Variable_name IN ('wsrep_ready', 'wsrep_cluster_status', "
    "'wsrep_local_state_comment', 'wsrep_flow_control_paused_ns', "
    "'wsrep_local_recv_queue')"
)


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

        Raises PromotedDegraded if it is running but rejects the login.
        """
        try:
            status = self._status()
        except SqlError as error:
            if error.code in (_TOO_MANY, *_NO_ACCESS):
                raise PromotedDegraded(
                    f"cannot query the server status: {error}"
                ) from None
            return str(error), {}
        except OSError as error:
            return f"the MariaDB server does not respond: {error.strerror or error}", {}
        return describe_problem(status), status

    def is_receiving_sst(self) -> bool:
        """Return whether a state snapshot transfer to this node is in progress."""
        process = recall(self._call)
        return process is not None and any(
            "wsrep_sst_" in read_text(f"/proc/{each.pid}/cmdline")
            for each in relatives(self._call, process)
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

    def _status(self) -> dict[str, str]:
        try:
            return self._query(self._socket, _STATUS)
        except SqlError as error:
            if error.code != _TOO_MANY or not self._extra_port:
                raise
        return self._query(str(self._extra_port), _STATUS)

    def _query(self, where: str, sql: str) -> dict[str, str]:
        limit = min(_QUERY_TIMEOUT, self._call.timeout / 2)
        user, password = self._user, self._password
        return query_mariadb(where, sql, seconds=limit, user=user, password=password)
