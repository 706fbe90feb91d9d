"""Write increasing numbers, and print the time of each acknowledgement with its number.

usage: writer.py postgresql|mysql|redis HOST

It speaks the wire protocols itself, so that no library retries or buffers a write.
"""

import itertools
import socket
import struct
import sys
import time

PAUSE = 0.05
TIMEOUT = 1.0
LIFETIME = 3600.0


def _read(stream, size):
    data = stream.read(size)
    if len(data) != size:
        raise ConnectionError("closed")
    return data


class PostgreSql:
    port = 5432

    def __init__(self, stream):
        self._stream = stream
        self._exchange(b"", struct.pack("!i", 3 << 16) + b"user\0shop\0\0")

    def write(self, number):
        self._exchange(b"Q", b"INSERT INTO t VALUES (%d)\0" % number)

    def _exchange(self, kind, body):
        self._stream.write(kind + struct.pack("!i", len(body) + 4) + body)
        self._stream.flush()
        while kind != b"Z":
            kind, size = struct.unpack("!ci", _read(self._stream, 5))
            text = _read(self._stream, size - 4)
            # A notice says that the wait for a synchronous replica was cancelled.
            if kind in b"EN":
                raise ConnectionError(text)


class MySql:
    port = 3306
    _CAPABILITIES = 0x8200  # CLIENT_PROTOCOL_41 and CLIENT_SECURE_CONNECTION.

    def __init__(self, stream):
        self._stream = stream
        self._receive()
        login = struct.pack("<IIB23x", self._CAPABILITIES, 1 << 24, 33) + b"shop\0\0"
        self._exchange(1, login)

    def write(self, number):
        self.execute(b"INSERT INTO shop.t VALUES (%d)" % number)

    def execute(self, statement):
        self._exchange(0, b"\x03" + statement)

    def _exchange(self, sequence, body):
        self._stream.write(struct.pack("<I", len(body) | sequence << 24) + body)
        self._stream.flush()
        if (answer := self._receive())[0]:
            raise ConnectionError(answer)

    def _receive(self):
        header = _read(self._stream, 4)
        return _read(self._stream, int.from_bytes(header[:3], "little"))


class Redis:
    port = 6379

    def __init__(self, stream):
        self._stream = stream
        self._exchange(b"AUTH CHANGE-ME", b"+OK")

    def write(self, number):
        self._exchange(b"SADD t %d" % number, b":1")

    def _exchange(self, command, expected):
        self._stream.write(command + b"\r\n")
        self._stream.flush()
        if (answer := self._stream.readline()) != expected + b"\r\n":
            raise ConnectionError(answer)


def main(protocol, host):
    kind = {"postgresql": PostgreSql, "mysql": MySql, "redis": Redis}[protocol]
    numbers, end = itertools.count(1), time.monotonic() + LIFETIME
    while time.monotonic() < end:
        try:
            with (
                socket.create_connection((host, kind.port), TIMEOUT / 4) as connection,
                connection.makefile("rwb") as stream,
            ):
                connection.settimeout(TIMEOUT)
                client = kind(stream)
                while time.monotonic() < end:
                    client.write(number := next(numbers))
                    print(time.monotonic(), number, flush=True)  # noqa: T201
                    time.sleep(PAUSE)
        except OSError:
            time.sleep(PAUSE)


if __name__ == "__main__":
    main(*sys.argv[1:])
