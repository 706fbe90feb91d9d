"""Measure heartbeat gaps under load: 1,000 monitors every 10 s, and 200 starts.

Packets are captured as they reach the nodes, on all connections that carry data several
times a second. The largest gap between two packets from one node to another shows how
close the cluster came to a false node loss.
"""

import select
import socket
import struct
import sys
import threading
from collections.abc import Iterable
from itertools import pairwise

from clusterd.host.clock import wall_time
from scripts.lab.address_observer import socket_in
from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab
from tests.bench.fleet import wait_until_stable

MONITORS = 1000
STARTS = 200
QUIET = 5.0
BUSY = 20.0
"""Seconds with only monitors running; each runs twice."""
MIN_PACKET_RATE = 5.0
"""Packets per second; a slower connection carries no heartbeats."""

_IPV4, _TCP = 0x0800, 6
_SO_TIMESTAMPNS = 35
"""Kernel receive timestamps, which are independent of this process's delays."""
_TIME = struct.Struct("=qq")

Connection = bytes
"""Addresses and ports, as in the packet."""


class PacketCapture:
    """Arrival times of TCP data at some hosts, per connection."""

    def __init__(self, hosts: Iterable[Host]) -> None:
        self._times: dict[Connection, list[float]] = {}
        taps = []
        for host in hosts:
            assert host.pid is not None
            tap = socket_in(host.pid, socket.AF_PACKET, socket.SOCK_RAW, 0)
            tap.bind(("eth0", _IPV4))
            tap.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
            taps.append(tap)
        threading.Thread(target=self._listen, args=(taps,), daemon=True).start()

    def gaps(self, since: float) -> list[float]:
        """Return the sorted gaps between heartbeats since `since`, in seconds."""
        links: dict[bytes, list[float]] = {}
        for connection, times in dict(self._times).items():
            recent = [each for each in times if each > since]
            if recent and len(recent) > MIN_PACKET_RATE * (recent[-1] - recent[0]):
                links.setdefault(connection[:8], []).extend(recent)
        return sorted(
            after - before
            for times in links.values()
            for before, after in pairwise(sorted([since, *times, wall_time()]))
        )

    def _listen(self, taps: list[socket.socket]) -> None:
        while True:
            for tap in select.select(taps, [], [])[0]:
                try:
                    frame, notes, _, _ = tap.recvmsg(128, 64)
                except OSError:  # The host is powered off.
                    return
                connection = _connection_of(frame)
                if connection:
                    seconds, nanoseconds = _TIME.unpack(notes[0][2])
                    times = self._times.setdefault(connection, [])
                    times.append(seconds + nanoseconds / 1e9)


def _connection_of(frame: bytes) -> Connection:
    """Return the connection of a TCP frame with payload, otherwise b""."""
    packet = frame[14:]
    if packet[9] != _TCP:
        return b""
    start = 4 * (packet[0] & 15)
    size = int.from_bytes(packet[2:4]) - start - 4 * (packet[start + 12] >> 4)
    return packet[12:20] + packet[start : start + 4] if size else b""


def main() -> None:
    """Measure and print."""
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form()
        capture = PacketCapture(built.nodes)
        since = wall_time()
        threading.Event().wait(QUIET)
        _print("gaps between the heartbeats of three nodes")
        _report("idle", cluster, capture, since)
        for what, size in (("started", MONITORS), ("more started", MONITORS + STARTS)):
            since = wall_time()
            _configure(cluster, size)
            wait_until_stable(cluster)
            _report(f"{size} resources: {what}", cluster, capture, since)
            since = wall_time()
            threading.Event().wait(BUSY)
            _report(f"{size} monitors every 10 s", cluster, capture, since)


def _configure(cluster: Cluster, size: int) -> None:
    file = cluster.lab.directory / "fleet.yaml"
    lines = (f"  d{number}: {{agent: clusterd:Dummy}}" for number in range(size))
    file.write_text("\n".join(("cluster: {name: demo}", "resources:", *lines)))
    words = ("config", "apply", str(file), "--yes", "--no-wait", "--timeout", "60s")
    cluster.ctl(cluster.lab.nodes[0], *words, timeout=60.0)


def _report(what: str, cluster: Cluster, capture: PacketCapture, since: float) -> None:
    gaps = capture.gaps(since)
    # Read the daemon logs: 1,000 starts push everything else out of the history.
    journals = [cluster.log_of(node).read_text() for node in cluster.lab.nodes]
    leads = max(each.count(" coordinator: ") for each in journals)
    losses = max(each.count(" node-lost: ") for each in journals)
    _print(
        f"  {what:32} largest {1000 * gaps[-1]:5.0f} ms, p99.9 "
        f"{1000 * gaps[-1 - len(gaps) // 1000]:5.0f} ms; "
        f"so far {leads} coordinators, {losses} nodes lost"
    )


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
