"""A client for HAProxy's admin and master sockets, and parsers for its output."""

import _socket
import os
import time

from clusterd.ocf.faults import Failed
from clusterd.ocf.safe_files import open_file

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import TypedDict

    class Line(TypedDict):
        """A frontend or backend (without a name), or a server."""

        proxy: str
        name: str
        status: str
        sessions: int
        since: float
        reason: str


_HINTS = {
    "cannot assign requested address": (
        "start the virtual IP that HAProxy binds to first, or set"
        " net.ipv4.ip_nonlocal_bind=1"
    ),
    "address already in use": "check whether haproxy.service is also running",
}
_CHUNK = 65536
_WAITS = 6
"""The parts into which the timeout of a query is divided, for `on_wait`."""
_REOPEN_SECONDS = 2.0
_DOWN_SECONDS = 10.0
"""Time that a backend may be down, as while its servers restart, without a warning."""


class HAProxyClient:
    """Sends commands to a running HAProxy; `patience` is the timeout in seconds.

    All methods raise OSError or Failed if the response is missing or invalid.
    """

    def __init__(self, *, admin: str, master: str, patience: float) -> None:
        self._admin = admin
        self._master = master
        self._timeout = patience

    def worker_pid(self, on_wait: "Callable[[], None] | None" = None) -> str:
        """Return the pid of the current worker; see `query_socket` for `on_wait`."""
        response = self._command(self._admin, "show info", on_wait)
        fields = dict(line.partition(": ")[::2] for line in response.splitlines())
        if not fields.get("Pid"):
            raise Failed("invalid response from the HAProxy admin socket")
        if fields.get("Stopping", "0") != "0":
            raise Failed("the HAProxy worker is stopping")
        return fields["Pid"]

    def reload_status(self) -> tuple[int, int]:
        """Return the numbers of consecutive failed reloads and of old workers.

        A master before version 2.5 does not report failures. One before 2.7 closes its
        socket for a moment after a start or reload, so the query is repeated.
        """
        until = time.monotonic() + min(_REOPEN_SECONDS, self._timeout)
        while True:
            try:
                return parse_workers(self._command(self._master, "show proc"))
            except OSError:
                if time.monotonic() > until:
                    raise
            time.sleep(0.01)

    def statistics(self) -> "list[Line]":
        """Return all frontends, backends and servers."""
        return parse_statistics(self._command(self._admin, "show stat -1 7 -1"))

    def set_server(self, server: str, state: str) -> None:
        """Set the state of a server, `backend/name`, until the next reload."""
        if said := self._command(
            self._admin, f"set server {server} state {state}"
        ).strip():
            raise Failed(said)

    def reload(self, log: str, seconds: float) -> None:
        """Reload and wait for the new worker; raise Failed if the old one remains.

        Since 2.7 the master reports the result. An older one writes it only to `log`,
        and may drop connections to its socket meanwhile.
        """
        before, mark = self.worker_pid(), log_size(log)
        until = time.monotonic() + seconds
        try:
            response = query_socket(self._master, "reload\n", seconds)
        except OSError:
            response = ""
        problem = "the HAProxy worker from before the reload is still active"
        while time.monotonic() < until:
            said = response or _read_from(log, mark)
            if "Loading failure" in said or said.startswith("Success=0"):
                if "cannot bind" in said:
                    self._await_listeners(until, summarize_alerts(said))
                raise Failed(
                    "reload failed; HAProxy keeps running with its old configuration:"
                    f" {summarize_alerts(said)}"
                )
            try:
                if self.worker_pid() != before:
                    # Wait for an older master to reopen its socket.
                    self.reload_status()
                    return
            except (OSError, Failed) as error:  # The workers are changing over.
                problem = describe_error(error)
            time.sleep(0.01)
        raise Failed(f"reload was not confirmed: {problem}")

    def _await_listeners(self, until: float, cause: str) -> None:
        """Wait until the old worker accepts connections again after a failed bind.

        The master pauses that worker's listeners while it repeats the bind, and reports
        the failure without waiting for them to resume.
        """
        while True:
            try:
                lines = self.statistics()
            except OSError as error:
                problem = describe_error(error)
            else:
                paused = [e["proxy"] for e in lines if e["status"] == "PAUSED"]
                if not paused:
                    return
                problem = f"frontend {paused[0]} is still paused"
            if time.monotonic() >= until:
                raise Failed(f"reload failed, and {problem}: {cause}")
            time.sleep(0.01)

    def _command(
        self, path: str, question: str, on_wait: "Callable[[], None] | None" = None
    ) -> str:
        try:
            return query_socket(path, f"{question}\n", self._timeout, on_wait)
        except OSError as error:
            name = os.path.basename(path)  # noqa: PTH119  # pathlib costs 9 ms.
            raise OSError(f"{name} does not respond: {describe_error(error)}") from None


def parse_workers(text: str) -> tuple[int, int]:
    """Read the master's `show proc`: failed reloads in a row, and old workers."""
    failed = 0
    for words in map(str.split, text.splitlines()):
        if words[1:2] == ["master"] and "[failed:" in words:
            failed = int(words[words.index("[failed:") + 1].rstrip("]"))
    return failed, len(old_worker_pids(text))


def parse_statistics(text: str) -> "list[Line]":
    """Parse the CSV output of `show stat`; other text yields no rows."""
    import csv  # noqa: PLC0415  # 2 ms, for few calls.

    rows = csv.DictReader(text.removeprefix("# ").strip().splitlines())
    return [
        {
            "proxy": row["pxname"],
            "name": "" if row["svname"] in ("FRONTEND", "BACKEND") else row["svname"],
            "status": row["status"],
            "sessions": int(row["scur"] or 0),
            "since": float(row["lastchg"] or 0),
            "reason": row.get("last_chk") or "",
        }
        for row in rows
        if row.get("status")
    ]


def failed_backends(lines: "list[Line]") -> list[str]:
    """Return the backends that have been down for a while because of health checks.

    A backend whose servers are all in maintenance is down on purpose.
    """
    down = [each for each in lines if each["status"].startswith("DOWN")]
    failing = {each["proxy"] for each in down if each["name"]}
    backends = (each for each in down if not each["name"] and each["proxy"] in failing)
    return [each["proxy"] for each in backends if each["since"] >= _DOWN_SECONDS]


def describe_down_backends(wanted: "list[str]", lines: "list[Line]") -> str:
    """List the wanted backends without a usable server; empty if none."""
    found = []
    for name in wanted:
        here = [line for line in lines if line["proxy"] == name]
        if not here:
            found.append(f"backend `{name}` does not exist")
        elif not any(line["status"] == "UP" and not line["name"] for line in here):
            servers = [
                f"{each['name']}: {each['reason'] or each['status']}"
                for each in here
                if each["name"]
            ]
            why = f" ({', '.join(servers[:3])})" if servers else ""
            found.append(f"no usable server in backend {name}{why}")
    return "; ".join(found)


def summarize_alerts(output: str) -> str:
    """Return HAProxy's first ALERT messages, without prefixes, plus a hint."""
    lines = [line for line in output.splitlines() if "ALERT" in line]
    texts = [line.partition(" : ")[2] or line for line in lines]
    said = " / ".join(texts[:3]).rstrip(".") or output[-300:] or "no reason given"
    return said + hint_for(said)


def alerts_since(log: str, mark: int) -> str:
    """Summarize the ALERT messages after offset `mark`; empty if there are none."""
    output = _read_from(log, mark)
    return summarize_alerts(output) if "ALERT" in output else ""


def hint_for(said: str) -> str:
    """Return a hint to append to a known error message; otherwise empty."""
    known = (text for sign, text in _HINTS.items() if sign in said.lower())
    return "".join(f"; {text}" for text in known)


def old_worker_pids(listing: str) -> list[str]:
    """Return the workers of earlier reloads in the output of `show proc`."""
    rows = [line.split() for line in listing.partition("# old workers")[2].splitlines()]
    return [row[0] for row in rows if row[1:2] == ["worker"]]


def describe_error(fault: Exception) -> str:
    """Return an exception's message without the errno."""
    if isinstance(fault, OSError) and fault.strerror:
        return fault.strerror.lower()
    return str(fault) or type(fault).__name__


def log_size(path: str) -> int:
    """Return the size of a log; 0 if it is missing."""
    try:
        return os.stat(path).st_size  # noqa: PTH116  # pathlib costs 9 ms.
    except OSError:
        return 0


def _read_from(path: str, mark: int) -> str:
    """Return the log's contents from offset `mark`; empty if it is unreadable."""
    try:
        with open(path, "rb", opener=open_file) as file:
            file.seek(mark)
            return file.read().decode(errors="replace")
    except OSError:
        return ""


def query_socket(
    path: str,
    question: str,
    seconds: float,
    on_wait: "Callable[[], None] | None" = None,
) -> str:
    """Send a command to a unix socket and read the response until it closes.

    `on_wait` is called after each sixth of `seconds` in which nothing arrives. With it,
    a full accept queue is waited for too.

    Raises OSError (TimeoutError after `seconds` in total).
    """
    until = time.monotonic() + seconds
    late = f"no complete response within {seconds:g} s"
    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)

    def next_wait() -> float:
        # Never zero: if this process was delayed, the response may have arrived.
        return max(0.001, min(seconds / _WAITS, until - time.monotonic()))

    def after_wait() -> None:
        if on_wait is not None:
            on_wait()
        if time.monotonic() >= until:
            raise TimeoutError(late)

    try:
        connection.settimeout(seconds)
        while True:
            try:
                connection.connect(path)
                break
            except BlockingIOError:
                if on_wait is None:
                    raise
            time.sleep(next_wait())
            after_wait()
        connection.sendall(question.encode())
        # Otherwise HAProxy's master waits for another command.
        connection.shutdown(_socket.SHUT_WR)
        response = b""
        while True:
            connection.settimeout(next_wait())
            try:
                more = connection.recv(_CHUNK)
            except TimeoutError:
                after_wait()
                continue
            if not more:
                return response.decode(errors="replace")
            if response and time.monotonic() >= until:
                raise TimeoutError(late)
            response += more
    finally:
        connection.close()
