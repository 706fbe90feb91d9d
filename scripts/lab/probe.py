"""HTTP load probe: start a request every 10 ms, regardless of earlier ones.

Runs in the client host as `python probe.py ADDRESS PORT [TIMEOUT]`. It prints one line
per request: start and end in CLOCK_BOOTTIME seconds, then `ok` or the error. It also
reports its own scheduling delays, which would invalidate a measurement.
"""

import errno
import selectors
import socket
import sys
import time
from dataclasses import dataclass, field

PERIOD = 0.010
REQUEST_TIMEOUT = 0.200
_REQUEST = b"GET / HTTP/1.0\r\nHost: vip\r\n\r\n"


def _now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


@dataclass(slots=True)
class _Request:
    channel: socket.socket
    started: float
    is_sent: bool = False
    received: bytearray = field(default_factory=bytearray)


class _Probe:
    def __init__(
        self, address: str, port: int, timeout: float = REQUEST_TIMEOUT
    ) -> None:
        self._timeout = timeout
        self._target = (address, port)
        self._selector = selectors.DefaultSelector()
        self._open: list[_Request] = []

    def run(self) -> None:
        due = _now()
        while True:
            now = _now()
            if now >= due:
                if now - due > PERIOD:
                    _print_line(f"late {due:.4f} {now - due:.4f}")
                due = max(due + PERIOD, now)
                self._begin(now)
            for key, _ in self._selector.select(max(0.0, due - _now())):
                self._advance(key.data)
            self._expire(_now() - self._timeout)

    def _begin(self, now: float) -> None:
        channel = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        channel.settimeout(0)
        attempt = _Request(channel, now)
        code = channel.connect_ex(self._target)
        if code not in (0, errno.EINPROGRESS):
            self._end(attempt, errno.errorcode.get(code, str(code)))
            return
        self._open.append(attempt)
        self._selector.register(channel, selectors.EVENT_WRITE, attempt)

    def _advance(self, attempt: _Request) -> None:
        try:
            if not attempt.is_sent:
                attempt.channel.send(_REQUEST)
                attempt.is_sent = True
                self._selector.modify(attempt.channel, selectors.EVENT_READ, attempt)
                return
            data = attempt.channel.recv(4096)
        except OSError as error:
            self._end(attempt, errno.errorcode.get(error.errno or 0, "error"))
            return
        attempt.received += data
        if b"\r\n" in attempt.received or not data:
            status = bytes(attempt.received.split(b"\r\n", 1)[0])
            is_ok = status.startswith(b"HTTP/1.") and b" 200 " in status + b" "
            self._end(attempt, "ok" if is_ok else f"bad:{status[:20]!r}")

    def _expire(self, before: float) -> None:
        while self._open and self._open[0].started < before:
            self._end(self._open[0], "timeout")

    def _end(self, attempt: _Request, verdict: str) -> None:
        if attempt in self._open:
            self._open.remove(attempt)
            self._selector.unregister(attempt.channel)
        attempt.channel.close()
        _print_line(f"{attempt.started:.4f} {_now():.4f} {verdict.replace(' ', '_')}")


def _print_line(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    _Probe(sys.argv[1], int(sys.argv[2]), *map(float, sys.argv[3:])).run()
