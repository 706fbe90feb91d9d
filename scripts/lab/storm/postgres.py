"""A real PostgreSQL in the storm: the built-in agent, with a writing client.

The roles and rows are read from the servers, in their own protocol.
"""

import contextlib
import itertools
import re
import socket
import struct
import threading
import time
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from scripts.lab.address_observer import socket_in
from scripts.lab.host import LabError
from scripts.lab.rack import NETWORK, Rack, call
from scripts.lab.storm.faults import Heal, drop_packets
from scripts.lab.storm.workload import VOTERS, Tree
from scripts.lab.waiting import wait_until

CLONE, SERVER, SECRET = "pg", "postgres", "replication"
ADDRESS = f"{NETWORK}.60"
PRIMARY, REPLICA, DETACHED = "promoted", "streaming", "not streaming"
_BIN, _DATA = "/usr/lib/postgresql/15/bin", "/srv/pg/data"
_SLOW_LINK = "tcp sport 5432 limit rate over 20 kbytes/second"
_MEGABYTE_OF_WAL = "SELECT pg_logical_emit_message(false, '', repeat('x', 1 << 20))"
_SMALL_RECORDS = (
    "SELECT count(pg_logical_emit_message(false, '', 'x'))"
    " FROM generate_series(1, 20000)"
)
_BACKLOG_MEGABYTES = 8
"""Minutes of work for the slow link, and less than a slot keeps."""
_CONNECTIONS_MAX = 30
_PAUSE, _TIMEOUT = 0.1, 1.0
_AS_POSTGRES = "cd /; runuser -u postgres --"
_OWN_DISK = "ln -s /lab/pg/$(hostname) /srv/pg; chown postgres /srv/pg/"
_FIRST_PRIMARY = f"""
{_AS_POSTGRES} {_BIN}/initdb --no-sync --wal-segsize=1 {_DATA}
echo 'shared_buffers = 8MB' >>{_DATA}/postgresql.conf
echo 'max_connections = {_CONNECTIONS_MAX}' >>{_DATA}/postgresql.conf
echo 'host all postgres all trust' >>{_DATA}/pg_hba.conf
echo 'CREATE TABLE t (n int)' | ({_AS_POSTGRES} {_BIN}/postgres --single -D {_DATA})
"""
_ROLE = f"""
SELECT CASE WHEN NOT pg_is_in_recovery() THEN '{PRIMARY}' ELSE coalesce(
  (SELECT status FROM pg_stat_wal_receiver WHERE status = '{REPLICA}'), '{DETACHED}'
) END
"""  # noqa: S608


def check_roles(
    roles: Mapping[str, str], allowed: Collection[str], impaired: Collection[str]
) -> list[str]:
    """Check that one server is the primary, and that the others follow it."""
    found = [
        f"not in effect: PostgreSQL on {host} is {roles.get(host, 'down')}"
        for host in sorted({*allowed} - {*impaired})
        if roles.get(host) not in (PRIMARY, REPLICA)
    ]
    found += [
        f"left behind: PostgreSQL on {host}"
        for host in sorted(roles.keys() - {*allowed, *impaired})
    ]
    if (count := list(roles.values()).count(PRIMARY)) != 1:
        found.append(f"not in effect: PostgreSQL has {count} primaries")
    return found


def is_promotion_waiting(status: Tree) -> bool:
    """Tell whether `status` says that the clone's promotion waits for replicas."""
    return any(
        each["kind"] != "lease"
        and re.search(rf"\b({CLONE}|{SERVER})(?![\w-])", each["text"])
        and re.search("promot|replica", each["text"])
        for each in status.get("waits", ())
    )


class Postgres:
    """The servers. A thread writes rows, and remembers the acknowledged ones."""

    def __init__(self, rack: Rack, servers: Collection[str]) -> None:
        self._rack = rack
        self._hosts = {e.name: e for e in rack.hosts if e.name in servers}
        self.writes_alone = len(servers) == 2
        self.acknowledged: list[str] = []
        self._written_at = 0.0
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)

    def add_disks(self) -> None:
        """Before the first boot, give each server a small file system of its own."""
        for name in self._hosts:
            (disk := self._rack.shared / "pg" / name).mkdir(parents=True)
            mount = ("mount", "-t", "tmpfs", "-o", "size=192m,mode=755", "pg", disk)
            call(*self._rack.on_switch, *mount)

    def start(self) -> None:
        """Create the first database, and start the client."""
        for each in self._hosts.values():
            each.run("sh", "-ec", _OWN_DISK)
        self._hosts[VOTERS[0]].run("sh", "-ec", _FIRST_PRIMARY)
        self._thread.start()

    def add_to(self, config: Tree) -> None:
        """Add the clone and its address to the storm's configuration."""
        params = {
            "members": " ".join(f"{n}={e.address}" for n, e in self._hosts.items()),
            "source": VOTERS[0],
            "password": f"secret:{SECRET}",
            "datadir": _DATA,
            "write_alone": self.writes_alone,
        }
        config["resources"][SERVER] = {"agent": "clusterd:PostgreSQL", "params": params}
        config["resources"]["pg-ip"] = {
            "agent": "clusterd:VIP",
            "params": {"ip": ADDRESS, "prefix": "24"},
        }
        config["clones"][CLONE] = {"resource": SERVER, "promotable": True}
        order = {"first": CLONE, "first-action": "promote", "then": "pg-ip"}
        config.setdefault("constraints", {}).update(
            colocation=[{"resource": "pg-ip", "with": CLONE, "with-role": "promoted"}],
            order=[{**order, "then-action": "start"}],
        )

    def stop(self) -> None:
        """Stop the client."""
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()

    @property
    def is_served(self) -> bool:
        """Whether a write was acknowledged just now."""
        return time.monotonic() < self._written_at + _TIMEOUT

    def roles(self, absent: Collection[str] = ()) -> dict[str, str]:
        """Return the role of each server that answers."""
        found = {}
        for name, host in self._hosts.items():
            with contextlib.suppress(OSError):
                if name not in absent and host.pid is not None:
                    (found[name],) = self._query(host.address, _ROLE)
        return found

    def lost_rows(self, address: str = ADDRESS) -> int | None:
        """Count the acknowledged rows that a server lacks; None if it is silent."""
        wanted = set(self.acknowledged)
        try:
            return len(wanted - set(self._query(address, "TABLE t")))
        except OSError:
            return None

    def delay_replica(self, name: str) -> Heal:
        """Slow a replica's link, and give it a backlog. It keeps streaming."""
        host = self._hosts[name]
        heal = drop_packets("input", _SLOW_LINK)(host, host)
        for _ in range(_BACKLOG_MEGABYTES):
            with contextlib.suppress(OSError):  # The caller checks the lag.
                self._query(ADDRESS, _MEGABYTE_OF_WAL)
        return heal

    def fill_disk(self, name: str) -> Heal:
        """Fill the primary's disk, and use up its WAL segments until it crashes."""
        host, ballast = self._hosts[name], f"/lab/pg/{name}/ballast"

        def has_crashed() -> bool:
            host.run("sh", "-c", f"! cat /dev/zero >>{ballast}")
            try:
                self._query(host.address, _SMALL_RECORDS)
            except OSError as error:
                return isinstance(error, ConnectionRefusedError)
            return False

        wait_until(
            f"PostgreSQL on {name} exits", has_crashed, timeout=60, error=LabError
        )
        # By way of the switch, because the host may be fenced meanwhile.
        disk = f"/proc/{self._rack.switch_pid}/root{self._rack.shared}/pg/{name}"
        return Path(disk, "ballast").unlink

    def back_up(self, name: str) -> None:
        """Take a base backup from a server, beside its data directory."""
        backup = f"{_AS_POSTGRES} pg_basebackup --no-sync -c fast -D {_DATA}-backup"
        self._hosts[name].run("sh", "-ec", backup)

    def restore(self, name: str) -> None:
        """Replace the data of a stopped server by its backup."""
        self._hosts[name].run("sh", "-ec", f"rm -r {_DATA}; mv {_DATA}-backup {_DATA}")

    def fill_connections(self) -> Heal:
        """Connect to each server until it refuses, and keep the connections idle."""
        with contextlib.ExitStack() as stack:
            for host in self._hosts.values():
                with contextlib.suppress(OSError):
                    for _ in range(_CONNECTIONS_MAX):
                        stack.enter_context(self._connection(host.address))
            return stack.pop_all().close

    def _write(self) -> None:
        for number in itertools.count(1):
            if self._ended.wait(_PAUSE):
                return
            with contextlib.suppress(OSError):
                self._query(ADDRESS, f"INSERT INTO t VALUES ({number})")  # noqa: S608
                self.acknowledged.append(str(number))
                self._written_at = time.monotonic()

    def _query(self, address: str, text: str) -> list[str]:
        """Return the only column of a statement's rows. Raises OSError."""
        with self._connection(address) as client:
            return _exchange(client, b"Q", text.encode() + b"\0")

    @contextlib.contextmanager
    def _connection(self, address: str) -> Iterator[socket.socket]:
        kind = (socket.AF_INET, socket.SOCK_STREAM, 0)
        with socket_in(self._rack.switch_pid, *kind) as client:
            client.settimeout(_TIMEOUT)
            client.connect((address, 5432))
            _exchange(client, b"", struct.pack("!i", 3 << 16) + b"user\0postgres\0\0")
            yield client


def _exchange(client: socket.socket, kind: bytes, body: bytes) -> list[str]:
    client.sendall(kind + struct.pack("!i", len(body) + 4) + body)
    rows: list[str] = []
    with client.makefile("rb") as stream:
        while len(head := stream.read(5)) == 5:
            kind, size = struct.unpack("!ci", head)
            text = stream.read(size - 4)
            if kind == b"Z":
                return rows
            # A notice says that the wait for a synchronous replica was cancelled.
            if kind in b"EN":
                break
            if kind == b"D":
                rows.append(text[6:].decode())
    raise ConnectionError("the statement failed")
