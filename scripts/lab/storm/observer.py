"""Observe the storm's hosts from outside: netlink, /proc, files and HTTP requests.

Nothing here comes from clusterd.
"""

import contextlib
import errno
import hashlib
import socket
import struct
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from scripts.lab.address_observer import list_addresses, socket_in
from scripts.lab.rack import NETWORK, Host, Rack, cgroup2_root
from scripts.lab.storm.sightings import (
    PROMOTED,
    HostView,
    Process,
    Response,
    held_twice,
)
from scripts.lab.storm.workload import DATABASES, HEADER, MANAGED_FILE, SERVICE

PERIOD = 0.025
REQUEST_TIMEOUT = 1.0
PEER_PORT = 7447
CONTACT_SECONDS = 5.0
"""How long `on-doubt: start` may leave two holders once the nodes have contact."""
_SECRETS = "/etc/clusterd/secrets"
_CA = "/var/lib/clusterd/tls/ca.crt"
_HELPERS = ("guard", "runner", "planner")
_CGROUPS = cgroup2_root()
_ESTABLISHED, _LISTEN = "01", "0A"
_ETH_P_ARP = 0x0806
_ARP_REQUEST = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1)
_LIFETIME_BOUND = 5.0
"""Seconds by which an address can outlive its frozen guard: a lease, and rounding."""


class Observer:
    """Keeps looking for anything exclusive that is in two places at once."""

    def __init__(
        self, rack: Rack, count: int | None = None, *, allows_two_holders: bool = False
    ) -> None:
        """`allows_two_holders`: while the nodes have no contact; never two promoted."""
        self._rack = rack
        self.hosts = rack.hosts[:count]
        self._allows_two_holders = allows_two_holders
        self.separations: set[object] = set()
        """The faults that can keep the nodes from hearing each other now."""
        self._duplicates: set[str] = set()
        self._sockets: dict[str, tuple[int, socket.socket]] = {}
        self._lock = threading.Lock()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop the thread and close the sockets."""
        self._ended.set()
        self._thread.join()
        for _, channel in self._sockets.values():
            channel.close()

    def duplicates(self) -> list[str]:
        """Describe everything that has ever been seen twice."""
        if not self._thread.is_alive():
            raise RuntimeError("the observer has stopped")
        return sorted(self._duplicates)

    def view(self, *, in_full: bool = True) -> dict[str, HostView]:
        """Return what is on each host that has power.

        Without `in_full`, only what can be exclusive is filled in.
        """
        views = {}
        with self._lock:
            for host in self.hosts:
                # A host can lose power at any moment.
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    if (pid := host.pid) is not None:
                        views[host.name] = self._view(host, pid, in_full=in_full)
        return views

    def request(self, address: str, port: int) -> Response | None:
        """Send an HTTP request from the switch; return None unless it succeeds."""
        client = socket_in(self._rack.switch_pid, socket.AF_INET, socket.SOCK_STREAM, 0)
        with contextlib.suppress(OSError), client:
            client.settimeout(REQUEST_TIMEOUT)
            client.connect((address, port))
            client.sendall(b"GET / HTTP/1.0\r\n\r\n")
            text = b"".join(iter(lambda: client.recv(4096), b"")).decode()
            head, _, body = text.partition("\r\n\r\n")
            if head.split(" ")[1:2] == ["200"] and " " in body:
                host, label = body.split()
                header = head.lower().partition(f"{HEADER.lower()}: ")[2]
                return Response(host, label, header.partition("\r\n")[0])
        return None

    def _watch(self) -> None:
        frozen_at: dict[str, float] = {}
        apart_at = float("-inf")
        while not self._ended.wait(PERIOD):
            first, now = self.view(in_full=False), time.monotonic()
            for name, view in first.items():
                if any(e.program == "guard" and e.state == "T" for e in view.processes):
                    frozen_at[name] = now
            if self.separations:
                apart_at = now
            if not held_twice(first, first):
                continue
            if self._allows_two_holders and not self._are_connected():
                apart_at = now
            # With a frozen guard, an address stays listed until its lifetime ends.
            # The packet filter must have silenced it.
            for host in self.hosts:
                is_recent = now < frozen_at.get(host.name, 0.0) + _LIFETIME_BOUND
                if is_recent and (listed := first.get(host.name)):
                    answered = (e for e in listed.addresses if self._answers(host, e))
                    first[host.name] = replace(listed, addresses=frozenset(answered))
            found = held_twice(first, self.view(in_full=False))
            if self._allows_two_holders and now < apart_at + CONTACT_SECONDS:
                found = [each for each in found if PROMOTED in each]
            self._duplicates.update(found)

    def _are_connected(self) -> bool:
        """Tell whether every host has a TCP connection between daemons."""
        port = f":{PEER_PORT:04X}"
        try:
            return all(
                any(
                    state == _ESTABLISHED and port in local + remote
                    for local, remote, state in _tcp_sockets(host.pid)
                )
                for host in self.hosts
            )
        except (FileNotFoundError, ProcessLookupError):
            return False

    def _answers(self, host: Host, address: str) -> bool:
        """Tell whether a host answers an ARP request for an address."""
        kind = (socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ETH_P_ARP))
        with socket_in(self._rack.switch_pid, *kind) as channel:
            channel.bind(("br0", _ETH_P_ARP))
            channel.settimeout(PERIOD)
            wanted = socket.inet_aton(address)
            # A probe, with sender address 0.0.0.0, changes no neighbour cache.
            probe = _ARP_REQUEST + channel.getsockname()[4] + bytes(10) + wanted
            channel.sendto(probe, ("br0", _ETH_P_ARP, 0, 0, b"\xff" * 6))
            sender = bytes.fromhex(host.mac.replace(":", "")) + wanted
            with contextlib.suppress(TimeoutError):
                while channel.recv(64)[8:18] != sender:
                    pass
                return True
        return False

    def _view(self, host: Host, pid: int, *, in_full: bool) -> HostView:
        root = Path(f"/proc/{pid}/root")
        addresses = frozenset(
            each
            for each in list_addresses(self._netlink(host.name, pid))
            if each.startswith(NETWORK) and each != host.address
        )
        processes = tuple(list_processes(pid, in_full=in_full))
        databases = _read_files(root, DATABASES)
        if not in_full:
            return HostView(addresses, processes, databases)
        files = _read_files(root, str(Path(MANAGED_FILE).parent))
        authority = _read_files(root, str(Path(_CA).parent)).get(_CA, "")
        return HostView(
            addresses,
            processes,
            databases,
            listeners=frozenset(_listeners(pid, host.address)),
            files=files | _read_files(root, _SECRETS),
            ca=hashlib.sha256(authority.encode()).hexdigest()[:12],
        )

    def _netlink(self, name: str, pid: int) -> socket.socket:
        if name in self._sockets and self._sockets[name][0] != pid:
            self._sockets.pop(name)[1].close()
        if name not in self._sockets:
            kind = (socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
            self._sockets[name] = (pid, socket_in(pid, *kind))
        return self._sockets[name][1]


def list_processes(init: int, *, in_full: bool = True) -> Iterator[Process]:
    """List a host's processes; without `in_full`, only the services and the guard."""
    for entry in Path(f"/proc/{init}/root", "proc").iterdir():
        if not entry.name.isdigit():
            continue
        try:
            line = (entry / "cmdline").read_bytes().replace(b"\0", b" ")
            program, label = _identify(line.decode(errors="replace").strip())
            if not (in_full or label or program == "guard"):
                continue
            if label and _is_frozen(entry):
                continue
            fields = (entry / "stat").read_text().rpartition(") ")[2].split()
            environment = (entry / "environ").read_bytes() if label else b""
        except (FileNotFoundError, ProcessLookupError):
            continue
        tokens = [e for e in environment.split(b"\0") if e.startswith(b"TOKEN=")]
        yield Process(
            program=program,
            label=label,
            pid=int(entry.name),
            parent=int(fields[1]),
            started=int(fields[19]),
            state=fields[0],
            secret=b"".join(tokens).decode(),
        )


def _is_frozen(process: Path) -> bool:
    """Tell whether the kernel's cgroup freezer keeps a process from running."""
    group = (process / "cgroup").read_text().rpartition("0::")[2].strip()
    try:
        return Path(f"{_CGROUPS}{group}", "cgroup.freeze").read_text() == "1\n"
    except OSError as error:  # A thaw removes the cgroup, also while its file is open.
        if error.errno in (errno.ENOENT, errno.ENODEV):
            return False
        raise


def _identify(line: str) -> tuple[str, str]:
    """Return a short name for a command line, and the label of a storm service."""
    if line.startswith(SERVICE):
        program, label, *_ = line.removeprefix(SERVICE).split()
        return program, label
    words = line.split()
    for helper in _HELPERS:
        if f"clusterd.{helper}" in words:
            return helper, ""
    if "--cgroup" in words and any("clusterd" in each for each in words):
        return "daemon", ""
    if words and words[0].endswith("haproxy"):
        return "haproxy", ""
    return line, ""


def _read_files(root: Path, directory: str) -> dict[str, str]:
    found = {}
    for file in (root / directory.lstrip("/")).glob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            found[f"{directory}/{file.name}"] = file.read_text().strip()
    return found


def _tcp_sockets(
    pid: int | None, tables: tuple[str, ...] = ("tcp", "tcp6")
) -> Iterator[list[str]]:
    """Yield the local address, remote address and state of a host's TCP sockets."""
    for table in tables:
        for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]:
            yield line.split()[1:4]


def _listeners(pid: int, own_address: str) -> Iterator[str]:
    """List the TCP listeners that are bound to a virtual address."""
    for local, _, state in _tcp_sockets(pid, ("tcp",)):
        number, port = (int(each, 16) for each in local.split(":"))
        address = socket.inet_ntoa(struct.pack("=L", number))
        if state == _LISTEN and address.startswith(NETWORK) and address != own_address:
            yield f"{address}:{port}"
