"""A minimal MariaDB and MySQL client for status queries.

A monitor that forks the `mariadb` client is the first thing to time out on a busy node.
Source: https://mariadb.com/kb/en/clientserver-protocol/ (handshake version 10, text
results).
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import time

from clusterd.ocf.connection import connect

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

_LONG_PASSWORD, _PROTOCOL_41 = 0x1, 0x200
_SECURE_CONNECTION, _PLUGIN_AUTH = 0x8000, 0x80000
_CAPABILITIES = _LONG_PASSWORD | _PROTOCOL_41 | _SECURE_CONNECTION | _PLUGIN_AUTH
_UTF8MB4 = 45
_PACKET_MAX = 1 << 24
_QUERY = b"\x03"
_OK, _END, _ERROR, _NULL = 0x00, 0xFE, 0xFF, 0xFB
_NATIVE = "mysql_native_password"
_ACCESS_DENIED = 1045
UNKNOWN_PLUGIN = 2059
"""The `code` of a login that has failed with a plugin which this client lacks."""


class SqlError(Exception):
    """An error returned by the server, with its message and error `code`.

    1040: too many connections; 1045: access denied; 1047: not ready (Galera).
    """

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


def query_mariadb(
    where: str, sql: str, *, seconds: float, user: str = "root", password: str = ""
) -> dict[str, str]:
    """Run a query with two result columns; return the rows as a dictionary.

    `where` is a unix socket path or a local port number. `seconds` covers everything.
    Raises OSError on connection errors and timeouts, and SqlError on server errors.
    `root` needs no password with unix_socket authentication, as on Debian.
    """
    rows = query_rows(where, [sql], seconds=seconds, user=user, password=password)
    return {row[0]: row[1] for row in rows}


def query_rows(
    where: str, statements: "Sequence[str]", *, seconds: float, user: str, password: str
) -> list[list[str]]:
    """Run statements in one connection, as `query_mariadb` does; return all rows."""
    connection = _Connection(where, seconds)
    try:
        connection.log_in(user, password)
        return [row for sql in statements for row in connection.rows(sql)]
    finally:
        connection.close()


class _Connection:
    def __init__(self, where: str, seconds: float) -> None:
        self._until = time.monotonic() + seconds
        self._number = 0
        if where.isdigit():
            self._socket = connect("127.0.0.1", int(where), self._until)
            return
        self._socket = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
        try:
            self._limit_time()
            self._socket.connect(where)
        except OSError:
            self._socket.close()
            raise

    def close(self) -> None:
        self._socket.close()

    def log_in(self, user: str, password: str) -> None:
        salt, plugin = _greeting(self._receive())
        proof = _auth_response(plugin, password, salt)
        self._send(
            _CAPABILITIES.to_bytes(4, "little")
            + _PACKET_MAX.to_bytes(4, "little")
            + bytes([_UTF8MB4])
            + bytes(23)
            + (user.encode() + b"\0")
            + (bytes([len(proof)]) + proof)
            + (plugin.encode() + b"\0")
        )
        unknown = ""
        try:
            # The server may switch authentication plugins several times.
            while (response := self._receive())[0] == _END:
                name, _, salt = response[1:].partition(b"\0")
                plugin = name.decode()
                if password and plugin != _NATIVE:
                    unknown = plugin
                self._send(_auth_response(plugin, password, salt.rstrip(b"\0")))
        except SqlError as error:
            if error.code != _ACCESS_DENIED or not unknown:
                raise
        else:
            if response[0] == _OK:  # Otherwise the plugin asks for more.
                return
        why = f"the agent lacks the authentication plugin `{unknown or plugin}`"
        raise SqlError(UNKNOWN_PLUGIN, why)

    def rows(self, sql: str) -> "Iterator[list[str]]":
        self._number = 0
        self._send(_QUERY + sql.encode())
        if self._receive()[0] == _OK:  # A statement without a result.
            return
        while not _is_end(self._receive()):  # One packet describes each column.
            continue
        while not _is_end(packet := self._receive()):
            yield _parse_row(packet)

    def _send(self, body: bytes) -> None:
        self._limit_time()
        head = len(body).to_bytes(3, "little") + bytes([self._number])
        self._number += 1
        self._socket.sendall(head + body)

    def _receive(self) -> bytes:
        """Return the body of the next packet; raises SqlFault for an error."""
        head = self._read_exactly(4)
        self._number = head[3] + 1
        body = self._read_exactly(int.from_bytes(head[:3], "little"))
        if not body:
            raise OSError("the MariaDB server sent an empty packet")
        if body[0] == _ERROR:
            text = body[3:].decode(errors="replace")
            # `#` and five characters of SQLSTATE, but not before the login.
            text = text[6:] if text.startswith("#") else text
            raise SqlError(int.from_bytes(body[1:3], "little"), text)
        return body

    def _read_exactly(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            self._limit_time()
            more = self._socket.recv(size - len(data))
            if not more:
                raise OSError("the MariaDB server closed the connection")
            data += more
        return data

    def _limit_time(self) -> None:
        left = self._until - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out waiting for the MariaDB server's response")
        self._socket.settimeout(left)


def _greeting(packet: bytes) -> tuple[bytes, str]:
    """Read salt and login plugin from the server's first packet."""
    rest = packet[packet.index(b"\0", 1) + 1 :]  # After protocol and version.
    salt, length = rest[4:12], rest[20]
    second = rest[31 : 31 + max(13, length - 8)]
    plugin = rest[31 + len(second) :].partition(b"\0")[0].decode()
    return salt + second[:12], plugin or _NATIVE


def _auth_response(plugin: str, password: str, salt: bytes) -> bytes:
    """Return the authentication response; empty for unix_socket or no password."""
    if plugin != _NATIVE or not password:
        return b""
    from hashlib import sha1  # noqa: PLC0415  # 3 ms, only with a password.

    once = sha1(password.encode()).digest()  # noqa: S324  # The protocol's choice.
    twice = sha1(once).digest()  # noqa: S324  # As above.
    mask = sha1(salt + twice).digest()  # noqa: S324  # As above.
    return bytes(a ^ b for a, b in zip(once, mask, strict=True))


def _is_end(packet: bytes) -> bool:
    return packet[0] == _END and len(packet) < 9


def _parse_row(packet: bytes) -> list[str]:
    """Parse a row of length-prefixed values."""
    values, at = [], 0
    while at < len(packet):
        first = packet[at]
        at += 1
        width = {0xFC: 2, 0xFD: 3, 0xFE: 8}.get(first, 0)
        size = int.from_bytes(packet[at : at + width], "little") if width else first
        at += width
        if first == _NULL:
            values.append("")
            continue
        values.append(packet[at : at + size].decode(errors="replace"))
        at += size
    return values
