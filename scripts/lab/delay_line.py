"""Delay Ethernet frames in user space, for kernels without netem.

Runs in the switch's namespace as `python delay_line.py SECONDS JITTER TAP=PORT...`. It
creates each TAP, and sends the frames that arrive there out of its PORT, in order. At
the end of its input it delivers the queued frames and exits.
"""

import contextlib
import fcntl
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque

_TUNSETIFF = 0x400454CA
_IFF_TAP, _IFF_NO_PI = 0x0002, 0x1000
_PRIORITY = 50
"""Above the daemons under test: a wire does not slow down on a busy machine."""


class _Line:
    """The frames on their way to one port."""

    def __init__(self, tap: str, port: str) -> None:
        self._port = port
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        self.queue: deque[tuple[float, bytes]] = deque()
        # A TAP has no offloads, so the kernel segments and checksums what it passes on.
        self._tap = os.open("/dev/net/tun", os.O_RDWR)
        request = struct.pack("16sH22x", tap.encode(), _IFF_TAP | _IFF_NO_PI)
        fcntl.ioctl(self._tap, _TUNSETIFF, request)
        subprocess.run(["ip", "link", "set", tap, "up"], check=True)

    def fileno(self) -> int:
        return self._tap

    def receive(self, due: float) -> None:
        self.queue.append((due, os.read(self._tap, 65536)))

    def send_due(self, now: float) -> None:
        while self.queue and self.queue[0][0] <= now:
            _, frame = self.queue.popleft()
            with contextlib.suppress(OSError):  # The port is down or gone.
                self._socket.sendto(frame, (self._port, 0))


def _run(seconds: float, jitter: float, lines: list[_Line]) -> None:
    sources: list[_Line | int] = [*lines, sys.stdin.fileno()]
    while True:
        now = time.monotonic()
        for line in lines:
            line.send_due(now)
        waits = [each.queue[0][0] - now for each in lines if each.queue]
        if not sources and not waits:
            return
        for source in select.select(sources, [], [], min(waits, default=None))[0]:
            if isinstance(source, _Line):
                delay = seconds + random.uniform(-jitter, jitter)  # noqa: S311  # No secret.
                source.receive(time.monotonic() + delay)
            else:
                sources = []


def _main(seconds: str, jitter: str, *pairs: str) -> None:
    lines = [_Line(*each.split("=")) for each in pairs]
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(_PRIORITY))
    sys.stdout.write("ready\n")
    sys.stdout.flush()
    _run(float(seconds), float(jitter), lines)


if __name__ == "__main__":
    _main(*sys.argv[1:])
