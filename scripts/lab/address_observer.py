"""Observe which lab hosts hold an IP address, every few milliseconds.

The observer keeps a netlink socket in each host's network namespace. It shares no code
with clusterd.
"""

import ctypes
import os
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PERIOD = 0.005
_CLONE_NEWNET = 0x40000000
_RTM_GETADDR, _NLMSG_DONE = 22, 3
_REQUEST_DUMP = 0x301
_DUMP = struct.pack("=LHHLL8B", 24, _RTM_GETADDR, _REQUEST_DUMP, 1, 0, *([0] * 8))


def _now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class AddressObserver:
    """Watches one IPv4 address on several hosts."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._sockets: dict[str, socket.socket] = {}
        self._lock = threading.Lock()
        self._now: tuple[str, ...] = ()
        self._overlaps: list[tuple[float, float]] = []
        self._vacancies: list[tuple[float, float]] = []
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def watch(self, name: str, pid: int) -> None:
        """Watch the network namespace of that process under this name."""
        channel = socket_in(
            pid, socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE
        )
        with self._lock:
            self._sockets[name] = channel

    def unwatch(self, name: str) -> None:
        """Stop watching a host that has lost power and so holds nothing."""
        with self._lock:
            channel = self._sockets.pop(name, None)
            if channel is not None:
                channel.close()

    @property
    def now(self) -> tuple[str, ...]:
        """The names of the hosts that currently hold the address."""
        return self._now

    def overlap_seconds(self, since: float) -> float:
        """Return how long more than one host has held the address since `since`."""
        return _total(self._overlaps, since)

    def vacant_seconds(self, since: float) -> float:
        """Return how long no host has held the address since `since`."""
        return _total(self._vacancies, since)

    def stop(self) -> None:
        """Stop the observer thread and close its sockets."""
        self._ended.set()
        self._thread.join()
        for name in list(self._sockets):
            self.unwatch(name)

    def _watch(self) -> None:
        before = _now()
        while not self._ended.wait(PERIOD):
            with self._lock:
                holders = [
                    n
                    for n, s in self._sockets.items()
                    if self._address in list_addresses(s)
                ]
            now = _now()
            self._now = tuple(holders)
            if len(holders) > 1:
                # Count the whole interval since the previous sample.
                self._overlaps.append((before, now))
            elif not holders:
                self._vacancies.append((before, now))
            before = now


def list_addresses(channel: socket.socket) -> set[str]:
    """Return the IPv4 addresses in the network namespace of a netlink socket."""
    channel.send(_DUMP)
    found: set[str] = set()
    while True:
        data, offset = channel.recv(65536), 0
        while offset < len(data):
            length, kind = struct.unpack_from("=LH", data, offset)
            if kind == _NLMSG_DONE:
                return found
            # After nlmsghdr and ifaddrmsg, the first attribute is IFA_ADDRESS.
            if data[offset + 16] == socket.AF_INET:
                found.add(socket.inet_ntoa(data[offset + 28 : offset + 32]))
            offset += (length + 3) & ~3


def _total(spans: list[tuple[float, float]], since: float) -> float:
    return sum(end - max(start, since) for start, end in spans if end > since)


def socket_in(pid: int, family: int, kind: int, protocol: int) -> socket.socket:
    """Return a socket in the network namespace of process `pid`."""
    # setns affects only the calling thread, so use a temporary one.
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(_socket_in, pid, family, kind, protocol).result()


def _socket_in(pid: int, family: int, kind: int, protocol: int) -> socket.socket:
    libc = ctypes.CDLL(None, use_errno=True)
    descriptor = os.open(Path(f"/proc/{pid}/ns/net"), os.O_RDONLY)
    try:
        if libc.setns(descriptor, _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")
        return socket.socket(family, kind, protocol)
    finally:
        os.close(descriptor)
