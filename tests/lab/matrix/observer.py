"""Record from outside which host is active for which resource, and find overlaps.

This file uses only the standard library and runs as `python -I -S observer.py SHARED`
in the network namespace of the switch. Each piece of evidence is an append-only file
`SHARED/evidence/NAME` with lines of `HOST INSTANCE TIME`. Services append theirs
themselves; the observer adds those that `SHARED/probes.json` lists:

    address   ARP and neighbour discovery on each switch port, also on one that is cut
    mount     the host's mount table
    file      a file that exists on the host
    sql       a transaction that PostgreSQL on the host has committed

An instance is one uninterrupted activity: a process, a database session, or a series
of positive probes. Two instances on different hosts must not intersect in time.
"""

import contextlib
import itertools
import json
import socket
import struct
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

PERIOD = 0.025
MISSED_ROUNDS = 20
"""Unanswered probes in a row after which the next answer begins a new instance."""
_MAC = bytes.fromhex("0200000000fe")
_IPV4 = socket.inet_aton("203.0.113.254")
_IPV6 = socket.inet_pton(socket.AF_INET6, "fe80::fe")
_ETH_P_ALL, _SOL_PACKET, _PACKET_IGNORE_OUTGOING = 3, 263, 23
_ARP, _IP6 = b"\x08\x06", b"\x86\xdd"
_ICMP6, _SOLICITATION, _ADVERTISEMENT = 58, 135, 136


@dataclass
class Span:
    """The first and last time at which one instance was seen."""

    host: str
    first: float
    last: float


def now():
    """Return the time on the clock that the services on all hosts use, too."""
    return time.clock_gettime(time.CLOCK_REALTIME)


def read_spans(file):
    """Return the instances in a file of evidence, oldest first."""
    spans = {}
    with contextlib.suppress(FileNotFoundError):
        for line in file.read_text().split("\n")[:-1]:
            host, instance, stamp = line.split()
            at = float(stamp)
            spans.setdefault((host, instance), Span(host, at, at)).last = at
    return sorted(spans.values(), key=lambda span: span.first)


def find_overlaps(spans):
    """Return the pairs of `read_spans` that were active on two hosts at once."""
    return [
        (earlier, later)
        for earlier, later in itertools.combinations(spans, 2)
        if earlier.host != later.host and later.first <= earlier.last
    ]


class Observer:
    """Runs the probes until its standard input is closed."""

    def __init__(self, shared):
        self._shared = shared
        settings = json.loads((shared / "probes.json").read_text())
        self._hosts = settings["hosts"]
        self._probes = {"address": {}, "mount": {}, "file": {}, "sql": {}}
        self._files = {}
        for name, (kind, target) in settings["probes"].items():
            self._probes[kind][name] = target
            self._files[name] = (shared / "evidence" / name).open("ab", buffering=0)
        self._addresses = {
            socket.inet_pton(socket.AF_INET6 if ":" in ip else socket.AF_INET, ip): name
            for name, ip in self._probes["address"].items()
        }
        self._round = 0
        self._series = {}
        self._wire = socket.socket(
            socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETH_P_ALL)
        )
        self._wire.setsockopt(_SOL_PACKET, _PACKET_IGNORE_OUTGOING, 1)

    def run(self):
        """Return whether all probes ran to the end."""
        jobs = [(self._poll,), (self._listen,)]
        jobs += [
            (self._commit, name, host)
            for name, host in itertools.product(self._probes["sql"], self._hosts)
        ]
        threads = [
            threading.Thread(target=job, args=args, daemon=True) for job, *args in jobs
        ]
        for thread in threads:
            thread.start()
        sys.stdin.read()
        return all(thread.is_alive() for thread in threads)

    def _record(self, name, host, instance, at):
        self._files[name].write(f"{host} {instance} {at}\n".encode())

    def _record_probe(self, name, host):
        first, last = self._series.get((name, host), (None, None))
        if first is None or self._round - last > MISSED_ROUNDS:
            first = self._round
        self._series[name, host] = first, self._round
        self._record(name, host, first, now())

    def _proc(self, host):
        return Path("/proc", (self._shared / "hosts" / host).read_text() or "none")

    def _poll(self):
        queries = [_address_query(address) for address in self._addresses]
        while True:
            self._round += 1
            for host in self._hosts:
                with contextlib.suppress(OSError):  # It has no power.
                    for query in queries:
                        self._wire.sendto(query, (host, 0))
                with contextlib.suppress(OSError):
                    self._inspect(host)
            time.sleep(PERIOD)

    def _inspect(self, host):
        proc = self._proc(host)
        mounts = (proc / "mountinfo").read_text()
        for name, directory in self._probes["mount"].items():
            if f" {directory} " in mounts:
                self._record_probe(name, host)
        for name, file in self._probes["file"].items():
            if Path(f"{proc}/root{file}").exists():
                self._record_probe(name, host)

    def _listen(self):
        while True:
            frame, (port, *_) = self._wire.recvfrom(128)
            name = self._addresses.get(_claimed_address(frame))
            if name and port in self._hosts:
                self._record_probe(name, port)

    def _commit(self, name, host):
        path = self._probes["sql"][name]
        for session in itertools.count():
            with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as server:
                server.connect(f"{self._proc(host)}/root{path}")
                for at in _transactions(server):
                    self._record(name, host, session, at)
                    time.sleep(2 * PERIOD)
            time.sleep(2 * PERIOD)


def _address_query(address):
    """Return an ARP request (RFC 826) or a neighbour solicitation (RFC 4861)."""
    if len(address) == 4:
        header = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1)
        return b"\xff" * 6 + _MAC + _ARP + header + _MAC + _IPV4 + bytes(6) + address
    group = socket.inet_pton(socket.AF_INET6, "ff02::1:ff00:0")[:13] + address[13:]
    body = bytes(4) + address + b"\x01\x01" + _MAC
    length = 4 + len(body)
    summed = _IPV6 + group + struct.pack("!IIBBH", length, _ICMP6, _SOLICITATION, 0, 0)
    checksum = -int.from_bytes(summed + body) % 0xFFFF
    header = struct.pack("!IHBB", 6 << 28, length, _ICMP6, 255) + _IPV6 + group
    icmp = struct.pack("!BBH", _SOLICITATION, 0, checksum) + body
    return b"\x33\x33" + group[12:] + _MAC + _IP6 + header + icmp


def _claimed_address(frame):
    """Return the address that an ARP frame or neighbour advertisement claims."""
    if frame[12:14] == _ARP:
        return frame[28:32]
    is_icmp6 = frame[12:14] == _IP6 and len(frame) >= 78 and frame[20] == _ICMP6
    return frame[62:78] if is_icmp6 and frame[54] == _ADVERTISEMENT else None


def _transactions(server):
    """Insert rows by PostgreSQL's wire protocol; yield the time of each commit."""
    startup = struct.pack("!I", 3 << 16) + b"user\0postgres\0\0"
    server.sendall(struct.pack("!I", 4 + len(startup)) + startup)
    query = (
        b"CREATE TABLE IF NOT EXISTS writes (at timestamptz);"
        b"INSERT INTO writes VALUES (clock_timestamp()) "
        b"RETURNING extract(epoch FROM at)\0"
    )
    row = None
    with server.makefile("rb") as stream:
        while len(header := stream.read(5)) == 5 and header[:1] != b"E":
            body = stream.read(int.from_bytes(header[1:]) - 4)
            if header[:1] == b"D":
                row = body[6:].decode()
            elif header[:1] == b"Z":
                if row:
                    yield row
                server.sendall(b"Q" + struct.pack("!I", 4 + len(query)) + query)


if __name__ == "__main__":
    sys.exit(0 if Observer(Path(sys.argv[1])).run() else 1)
