"""A running HAProxy, asked on its two sockets: the master's and the worker's."""

import _socket
import os
import time

from clusterd.ocf.faults import Failed
from clusterd.ocf.safe_files import open_file

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from typing import TypedDict

    class Line(TypedDict):
        """A frontend or backend (without a name), or a server."""

        proxy: str
        name: str
        status: str
        sessions: int
        since: float
        reason: str


_ADVICE = {
    "cannot assign requested address": "order the resource of that address first, or "
    "set net.ipv4.ip_nonlocal_bind=1",
    "address already in use": "does haproxy.service run as well?",
}
_CHUNK = 65536


class HAProxyClient:
    """The sockets of a load balancer; each answer may take `patience` seconds.

    All methods raise OSError or Failed where there is no answer, or a strange one.
    """

    def __init__(self, *, admin: str, master: str, patience: float) -> None:
        self._admin = admin
        self._master = master
        self._patience = patience

    def worker_pid(self) -> str:
        """Return the pid of the worker that serves."""
        answer = self._ask(self._admin, "show info")
        facts = dict(line.partition(": ")[::2] for line in answer.splitlines())
        if not facts.get("Pid"):
            raise Failed("the admin socket answers nonsense")
        if facts.get("Stopping", "0") != "0":
            raise Failed("the worker is stopping")
        return facts["Pid"]

    def reload_status(self) -> tuple[int, int]:
        """Return how many reloads in a row have failed, and how many old workers live.

        A master that does not tell of failures (before 2.5) has none.
        """
        return parse_workers(self._ask(self._master, "show proc"))

    def statistics(self) -> "list[Line]":
        """Return all frontends, backends and servers."""
        return parse_statistics(self._ask(self._admin, "show stat -1 7 -1"))

    def set_server(self, server: str, state: str) -> None:
        """Give a server, `backend/name`, another state until the next reload."""
        if said := self._ask(self._admin, f"set server {server} state {state}").strip():
            raise Failed(said)

    def reload(self, log: str, seconds: float) -> None:
        """Return when a new worker serves; raises Failed if the old one goes on.

        The master tells how it went since 2.7. An older one only says so in its `log`,
        and may drop connections meanwhile.
        """
        before, mark = self.worker_pid(), _size(log)
        until = time.monotonic() + seconds
        try:
            answer = query_socket(self._master, "reload\n", seconds)
        except OSError:
            answer = ""
        problem = "the old worker still answers"
        while time.monotonic() < until:
            said = answer or _read_from(log, mark)
            if "Loading failure" in said or said.startswith("Success=0"):
                raise Failed(f"the old worker keeps serving: {summarize_alerts(said)}")
            try:
                if self.worker_pid() != before:
                    self.reload_status()  # An older master is back only now.
                    return
            except (OSError, Failed) as fault:  # Between the old one and the new.
                problem = describe_error(fault)
            time.sleep(0.01)
        raise Failed(f"reload is not confirmed: {problem}")

    def _ask(self, path: str, question: str) -> str:
        try:
            return query_socket(path, f"{question}\n", self._patience)
        except OSError as fault:
            name = os.path.basename(path)  # noqa: PTH119  # pathlib costs 9 ms.
            raise OSError(f"{name} does not answer: {describe_error(fault)}") from None


def parse_workers(text: str) -> tuple[int, int]:
    """Read the master's `show proc`: failed reloads in a row, and old workers."""
    failed, old, in_old = 0, 0, False
    for line in text.splitlines():
        words = line.split()
        if line.startswith("#"):
            in_old = line.strip() == "# old workers"
        elif words[1:2] == ["master"] and "[failed:" in words:
            failed = int(words[words.index("[failed:") + 1].rstrip("]"))
        elif words[1:2] == ["worker"] and in_old:
            old += 1
    return failed, old


def parse_statistics(text: str) -> "list[Line]":
    """Read `show stat`, CSV with a head; nothing from an answer that is none."""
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


def describe_down_backends(wanted: "list[str]", lines: "list[Line]") -> str:
    """Say which backends have no server, and why; empty if all have one."""
    found = []
    for name in wanted:
        here = [line for line in lines if line["proxy"] == name]
        if not here:
            found.append(f"there is no backend `{name}`")
        elif not any(line["status"] == "UP" and not line["name"] for line in here):
            servers = [
                f"{each['name']}: {each['reason'] or each['status']}"
                for each in here
                if each["name"]
            ]
            why = f" ({', '.join(servers[:3])})" if servers else ""
            found.append(f"no server for backend {name}{why}")
    return "; ".join(found)


def summarize_alerts(output: str) -> str:
    """Return what HAProxy complains about, without dates and counters, and advice."""
    lines = [line for line in output.splitlines() if "ALERT" in line]
    texts = [line.partition(" : ")[2] or line for line in lines]
    said = " / ".join(texts[:3]).rstrip(".") or output[-300:] or "no reason given"
    return said + hint_for(said)


def hint_for(said: str) -> str:
    """Return what to do about a complaint, ready to follow it; mostly nothing."""
    known = (text for sign, text in _ADVICE.items() if sign in said.lower())
    return "".join(f"; {text}" for text in known)


def describe_error(fault: Exception) -> str:
    """Return the reason in a fault, without its number."""
    if isinstance(fault, OSError) and fault.strerror:
        return fault.strerror.lower()
    return str(fault) or type(fault).__name__


def _size(path: str) -> int:
    try:
        return os.stat(path).st_size  # noqa: PTH116  # pathlib costs 9 ms.
    except OSError:
        return 0


def _read_from(path: str, mark: int) -> str:
    """Return what a log has got since it had this size; it may be gone."""
    try:
        with open(path, "rb", opener=open_file) as file:
            file.seek(mark)
            return file.read().decode(errors="replace")
    except OSError:
        return ""


def query_socket(path: str, question: str, seconds: float) -> str:
    """Send a question to a unix socket; return all it answers until it closes.

    Raises OSError (TimeoutError after `seconds` in total).
    """
    until = time.monotonic() + seconds
    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    try:
        connection.settimeout(seconds)
        connection.connect(path)
        connection.sendall(question.encode())
        # Without it HAProxy's master waits for another question.
        connection.shutdown(_socket.SHUT_WR)
        answer = b""
        while True:
            left = until - time.monotonic()
            if left <= 0:
                raise TimeoutError(f"no complete answer within {seconds:g} s")
            connection.settimeout(left)
            more = connection.recv(_CHUNK)
            if not more:
                return answer.decode(errors="replace")
            answer += more
    finally:
        connection.close()
