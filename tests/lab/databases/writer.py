"""Write increasing numbers, and print the time of each acknowledgement with its number.

usage: writer.py postgresql|mysql|redis|amqp HOST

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


class Amqp:
    """Publishes persistent messages to the queue `t`, and waits for each confirm."""

    port = 5672

    def __init__(self, stream):
        self._stream = stream
        login = b"\0app\0CHANGE-ME"
        login = struct.pack("!I", len(login)) + login
        stream.write(b"AMQP\0\0\x09\x01")
        self._expect(10, 10)
        self._method(0, 10, 11, b"\0\0\0\0\x05PLAIN" + login + b"\x05en_US")
        self._expect(10, 30)
        self._method(0, 10, 31, struct.pack("!HIH", 1, 131072, 0))
        self._method(0, 10, 40, b"\x01/\0\0")
        self._expect(10, 41)
        for kind in (20, 85):  # Open a channel, and turn on its confirms.
            self._method(1, kind, 10, b"\0")
            self._expect(kind, 11)

    def write(self, number):
        body = b"%d" % number
        self._method(1, 60, 40, b"\0\0\0\x01t\x01")
        self._frame(2, 1, struct.pack("!HHQHB", 60, 0, len(body), 0x1000, 2))
        self._frame(3, 1, body)
        self._expect(60, 80)

    def _method(self, channel, kind, method, arguments):
        self._frame(1, channel, struct.pack("!HH", kind, method) + arguments)

    def _frame(self, kind, channel, payload):
        header = struct.pack("!BHI", kind, channel, len(payload))
        self._stream.write(header + payload + b"\xce")

    def _expect(self, kind, method):
        self._stream.flush()
        *_, size = struct.unpack("!BHI", _read(self._stream, 7))
        payload = _read(self._stream, size + 1)
        if not payload.startswith(struct.pack("!HH", kind, method)):
            raise ConnectionError(payload)


def main(protocol, host):
    kinds = {"postgresql": PostgreSql, "mysql": MySql, "redis": Redis, "amqp": Amqp}
    kind = kinds[protocol]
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
