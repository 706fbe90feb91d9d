"""Inspect this node's TCP ports: whether one is free, and whether it has clients."""

import errno
import ipaddress
import socket
import sys
from collections.abc import Collection
from contextlib import closing
from pathlib import Path

from clusterd.netlink.route import RouteSocket

_IP_FREEBIND = 15
"""From <linux/in.h>; it also applies to IPv6 sockets."""
_OPEN_STATES = ("01", "08")
"""ESTABLISHED and CLOSE_WAIT in /proc/net/tcp."""


def is_occupied(ip: str, port: int) -> bool:
    """Return whether a program listens on the port, on this or on all addresses.

    HAProxy must not find that out itself. It would share the port with another HAProxy
    (SO_REUSEPORT), and after a failed bind it pauses the listeners of the old worker.
    """
    with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.setsockopt(socket.SOL_IP, _IP_FREEBIND, 1)
        try:
            probe.bind((ip, port))
        except OSError as error:
            return error.errno == errno.EADDRINUSE
    return False


def has_reachable_clients(endpoints: Collection[tuple[str, int]]) -> bool:
    """Return whether a connection is open on an endpoint whose address is here."""
    addresses = {ip: ipaddress.ip_address(ip) for ip, _ in endpoints}
    with closing(RouteSocket()) as kernel:
        local = {
            ip: _as_in_proc(each.packed)
            for ip, each in addresses.items()
            if each.is_loopback or kernel.find(each.packed)
        }
    wanted = {f"{local[ip]}:{port:04X}" for ip, port in endpoints if ip in local}
    for table in {"tcp6" if ":" in ip else "tcp" for ip in local}:
        with Path("/proc/net", table).open() as lines:
            rows = (line.split() for line in lines)
            if any(row[1] in wanted and row[3] in _OPEN_STATES for row in rows):
                return True
    return False


def _as_in_proc(ip: bytes) -> str:
    words = [ip[start : start + 4] for start in range(0, len(ip), 4)]
    return "".join(f"{int.from_bytes(each, sys.byteorder):08X}" for each in words)
