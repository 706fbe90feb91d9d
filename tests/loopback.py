"""Reserve loopback addresses and ports for servers that a test starts later.

Binding port 0 and closing the socket is a race: the kernel may give that port to an
outgoing connection, or to another test, before the server binds it. A reservation here
is an abstract Unix socket, so it covers every test run in this network namespace and
ends with the process. Nothing is handed out twice, so a daemon that outlived an
earlier test cannot reach a later one.
"""

import atexit
import errno
import ipaddress
import socket
import sys
from pathlib import Path

_ADDRESSES = ipaddress.ip_network("127.76.0.0/16").hosts()
_EPHEMERAL = Path("/proc/sys/net/ipv4/ip_local_port_range")
_FIRST_PORT = 20000


def reserve_address() -> str:
    """Return a loopback address on which no other test listens.

    A server may have outlived an interrupted run, and with it the reservation.
    """
    sockets = Path("/proc/net/tcp").read_text()
    free = (e for e in _ADDRESSES if f": {_as_in_proc(e)}:" not in sockets)
    return next(str(address) for address in free if _reserve(str(address)))


def _as_in_proc(address: ipaddress.IPv4Address) -> str:
    return f"{int.from_bytes(address.packed, sys.byteorder):08X}"


def reserve_port() -> int:
    """Return an unused port of 127.0.0.1 outside the kernel's ephemeral range."""
    low, high = map(int, _EPHEMERAL.read_text().split())
    for port in range(_FIRST_PORT, 65536):
        if not low <= port <= high and _reserve(f"port-{port}") and _is_unused(port):
            return port
    raise AssertionError(f"no free port from {_FIRST_PORT} outside {low}-{high}")


def _reserve(name: str) -> bool:
    lock = socket.socket(socket.AF_UNIX)
    if not _try_bind(lock, f"\0clusterd-test-{name}"):
        lock.close()
        return False
    atexit.register(lock.close)
    return True


def _is_unused(port: int) -> bool:
    with socket.socket() as probe:
        return _try_bind(probe, ("127.0.0.1", port))


def _try_bind(sock: socket.socket, address: str | tuple[str, int]) -> bool:
    try:
        sock.bind(address)
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            raise
        return False
    return True
