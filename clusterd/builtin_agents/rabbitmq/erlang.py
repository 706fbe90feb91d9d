"""A minimal RPC client for the Erlang distribution protocol.

Starting an Erlang VM would cost a second of CPU per check. The client connects as a
hidden node with protocol version 6 (OTP 23 and later).

Sources: https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html and
erl_ext_dist.html.
"""

import os
import time

from clusterd.builtin_agents.rabbitmq.erlang_terms import (
    VERSION,
    Opaque,
    decode,
    encode,
)
from clusterd.ocf.connection import connect, left

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    import _socket
    from typing import Self

EPMD_PORT = 4369
"""The port of `epmd`, which maps a host's node names to ports."""
_PORT_REQUEST, _PORT_RESPONSE = b"z", b"w\0"
# Distribution flags that OTP 26 requires: extended references and pids, funs, floats,
# maps, UTF-8 atoms, bit strings, the OTP 23 handshake, unlink IDs, 64-bit node
# identities.
_FLAGS = sum(1 << bit for bit in (2, 4, 7, 8, 9, 10, 11, 16, 17, 18, 24, 25, 34))
_SEND_TO_NAME, _PLAIN = 6, b"p"
_PAIR = VERSION + b"h\2"
"""The start of a message that is a tuple of two elements."""
_NAMES = 16
"""How many names the client has. Each becomes an atom, which a node never frees."""


class ErlangError(OSError):
    """The node rejected the connection, or the remote call failed."""


class PortError(OSError):
    """No connection to `epmd`, or to the port that it lists for a node."""

    def __init__(self, host: str, port: int, cause: OSError) -> None:
        why = cause.strerror or cause
        super().__init__(f"cannot connect to TCP port {port} of {host} ({why})")
        self.port = port
        self.is_refused = isinstance(cause, ConnectionRefusedError)
        self.is_timeout = isinstance(cause, TimeoutError)
        """The kernel accepts connections even for a hung node, unless it drops them."""


def connect_to_node(name: str, epmd_port: int, until: float) -> "_socket.socket":
    """Open a TCP connection to a node. Raises OSError, or its subclass PortError."""
    alive, _, host = name.partition("@")
    epmd = _connect(host, epmd_port, until)
    try:
        request = _PORT_REQUEST + alive.encode()
        epmd.sendall(len(request).to_bytes(2, "big") + request)
        if _read_exactly(epmd, 2, until) != _PORT_RESPONSE:
            raise ConnectionRefusedError(
                f"Erlang node {alive} is not running on {host}"
            )
        port = int.from_bytes(_read_exactly(epmd, 2, until), "big")
    finally:
        epmd.close()
    return _connect(host, port, until)


class ErlangNode:
    """A connection to a node such as `rabbit@n1`, with one deadline of `seconds`.

    Raises OSError if the node is unreachable, and its subclass ErlangError if the
    cookie is wrong.
    """

    def __init__(
        self, name: str, *, cookie: str, seconds: float, epmd_port: int = EPMD_PORT
    ) -> None:
        self._until = time.monotonic() + seconds
        host = name.partition("@")[2]
        for number in range(1, _NAMES + 1):
            self._local_name = f"clusterd{number}@{host}"
            self._socket = connect_to_node(name, epmd_port, self._until)
            try:
                if self._claim_name(is_last=number == _NAMES):
                    self._authenticate(cookie)
                    return
            except BaseException:
                self._socket.close()
                raise
            self._socket.close()
        raise ErlangError("handshake rejected: all names of the agent are in use")

    def __enter__(self) -> "Self":
        """Return the connection."""
        return self

    def __exit__(self, *_: object) -> None:
        """Close the connection."""
        self._socket.close()

    def call(self, module: str, function: str, *arguments: object) -> object:
        """Call a remote function; atoms and binaries in the result become strings.

        Arguments may be strings (sent as atoms), integers, lists and tuples. Raises
        ErlangError if the function does not exist or fails.
        """
        try:
            result = decode(self._call(module, function, *arguments))[0]
        except ValueError as error:
            raise ErlangError(f"{module}:{function}: {error}") from None
        return _check_result(result)

    def evaluate(self, expression: str) -> object:
        """Evaluate Erlang source text on the node; raises ErlangError if it fails."""
        # The function keeps the expression's variables out of the response.
        source = f"(fun() -> {expression} end)().".encode()
        scanned = self._call("erl_scan", "string", source)
        tokens = self._call("erlang", "element", 2, scanned)
        parsed = self._call("erl_parse", "parse_exprs", tokens)
        forms = self._call("erlang", "element", 2, parsed)
        result = self.call("erl_eval", "exprs", forms, [])
        return result[1] if isinstance(result, tuple) else result

    def _call(self, module: str, function: str, *arguments: object) -> Opaque:
        """Call a remote function, and return its result without decoding it."""
        here = encode(self._local_name)
        own = Opaque(b"X" + here + _uint32(1) + _uint32(0) + _uint32(1))
        # A late response to an earlier client of this name has another number.
        number = b"\0\0" + os.urandom(2)
        mark = Opaque(b"Z\0\1" + here + _uint32(1) + number)
        # `rex` is the server of Erlang's module `rpc`; `user` is where output goes.
        request = ("call", module, function, list(arguments), "user")
        head = VERSION + encode((_SEND_TO_NAME, own, "", "rex"))
        body = VERSION + encode(("$gen_call", (own, mark), request))
        self._send(_PLAIN + head + body, 4)
        while True:
            data = self._receive(4)
            if not data:  # A keepalive tick.
                continue
            try:
                _, at = decode(data, 2)
                if data[at:].startswith(_PAIR):  # The mark and the result.
                    _, end = decode(data, at + len(_PAIR))
                    if data[:end].endswith(number):
                        return Opaque(data[end:])
            except ValueError as error:
                raise ErlangError(f"{module}:{function}: {error}") from None

    def _claim_name(self, *, is_last: bool) -> bool:
        """Begin the handshake; return false if another connection has the name.

        That is a concurrent action, or one whose end the node has not noticed yet. With
        the last name, that connection is replaced.
        """
        own = self._local_name.encode()
        name = len(own).to_bytes(2, "big") + own
        self._send(b"N" + _FLAGS.to_bytes(8, "big") + _uint32(1) + name, 2)
        status = self._receive(2)[1:].decode(errors="replace")
        if status == "alive":
            self._send(b"strue" if is_last else b"sfalse", 2)
            return is_last
        if status not in ("ok", "ok_simultaneous", "nok"):
            raise ErlangError(f"handshake rejected: `{status}`")
        return status != "nok"

    def _authenticate(self, cookie: str) -> None:
        """Authenticate both sides with the cookie."""
        theirs = int.from_bytes(self._receive(2)[9:13], "big")
        ours = int.from_bytes(os.urandom(4), "big")
        self._send(b"r" + _uint32(ours) + _digest(cookie, theirs), 2)
        try:
            response = self._receive(2)
        except ConnectionError:
            raise ErlangError("the Erlang cookie does not match") from None
        if response != b"a" + _digest(cookie, ours):
            raise ErlangError("the Erlang cookie does not match")

    def _send(self, data: bytes, width: int) -> None:
        self._socket.settimeout(left(self._until))
        self._socket.sendall(len(data).to_bytes(width, "big") + data)

    def _receive(self, width: int) -> bytes:
        size = int.from_bytes(_read_exactly(self._socket, width, self._until), "big")
        return _read_exactly(self._socket, size, self._until)


def _connect(host: str, port: int, until: float) -> "_socket.socket":
    try:
        return connect(host, port, until)
    except OSError as error:
        raise PortError(host, port, error) from None


def _read_exactly(connection: "_socket.socket", size: int, until: float) -> bytes:
    data = b""
    while len(data) < size:
        connection.settimeout(left(until))
        more = connection.recv(size - len(data))
        if not more:
            raise ConnectionResetError("the RabbitMQ node closed the connection")
        data += more
    return data


def _check_result(response: object) -> object:
    if isinstance(response, tuple) and response[:1] == ("badrpc",):
        raise ErlangError(str(response[1])[:200])
    return response


def _digest(cookie: str, challenge: int) -> bytes:
    import hashlib  # noqa: PLC0415  # Loads OpenSSL; only a handshake needs it.

    # The protocol prescribes MD5; without the flag, FIPS mode would refuse it.
    return hashlib.md5(f"{cookie}{challenge}".encode(), usedforsecurity=False).digest()


def _uint32(number: int) -> bytes:
    return number.to_bytes(4, "big")
