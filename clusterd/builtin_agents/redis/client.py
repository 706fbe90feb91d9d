"""A minimal client for Redis's protocol, RESP2."""

import socket
import time
from collections.abc import Sequence
from types import TracebackType

from clusterd.builtin_agents.redis.positions import NONE, Position, Server
from clusterd.ocf.connection import connect
from clusterd.ocf.faults import Failed

KEY = "clusterd:position"
"""It is in the last database, which applications rarely use."""
_REPLY_MAX = 1 << 20


class NoResponse(Failed):
    """The server cannot be reached, or does not answer in time."""


class NotListening(NoResponse):
    """The host refuses the connection, so no server runs there."""


class Unreachable(NoResponse):
    """The host does not even refuse the connection."""


class ErrorReply(Failed):
    """The server has refused a command; `kind` is the error's first word."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.kind = text.partition(" ")[0]


class Client:
    """One connection. Its methods raise NoResponse or ErrorReply."""

    def __init__(
        self,
        host: str,
        port: int,
        passwords: Sequence[str],
        seconds: float,
        account: str = "",
    ) -> None:
        """Log in with the first password that works; each reply may take `seconds`."""
        try:
            connection = connect(host, port, time.monotonic() + seconds)
        except ConnectionRefusedError as error:
            raise NotListening(error.strerror or str(error)) from error
        except OSError as error:
            raise Unreachable(error.strerror or str(error)) from error
        self._socket = socket.socket(fileno=connection.detach())
        self._socket.settimeout(seconds)
        self._stream = self._socket.makefile("rb")
        self._is_selected = False
        try:
            self.password = self._log_in(passwords, account)
        except Failed:
            self.close()
            raise

    def __enter__(self) -> "Client":
        """Return the client."""
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """Close the connection."""
        self.close()

    def close(self) -> None:
        """Close the connection."""
        self._stream.close()
        self._socket.close()

    def call(self, *words: object) -> list[str]:
        """Run a command, and return the strings of its reply."""
        encoded = [str(each).encode() for each in words]
        request = b"*%d\r\n" % len(encoded)
        request += b"".join(b"$%d\r\n%s\r\n" % (len(each), each) for each in encoded)
        try:
            self._socket.sendall(request)
            return self._read()
        except OSError as error:
            raise NoResponse(error.strerror or str(error)) from error
        except ValueError:
            raise NoResponse("its reply is not in Redis's protocol") from None

    def setting(self, name: str) -> str:
        """Return a configuration value; empty if this version has no such setting."""
        return "".join(self.call("CONFIG", "GET", name)[1:])

    def server(self) -> Server:
        """Return the server's state."""
        lines = (each.partition(":") for each in self.call("INFO")[0].splitlines())
        server = Server({name: value for name, _, value in lines}, NONE)
        if server.is_loading:
            return server
        self.select()
        position = Position.parse("".join(self.call("GET", KEY)))
        is_persistent = server.has_aof or bool(self.setting("save"))
        return Server(server.info, position, is_persistent)

    def select(self) -> None:
        """Select the database that has the position."""
        if not self._is_selected:
            self.call("SELECT", int(self.setting("databases")) - 1)
            self._is_selected = True

    def _log_in(self, passwords: Sequence[str], account: str) -> str:
        command = ("AUTH", account) if account else ("AUTH",)
        for each in passwords[:-1]:
            try:
                self.call(*command, each)
            except ErrorReply:
                continue
            return each
        self.call(*command, passwords[-1])
        return passwords[-1]

    def _read(self) -> list[str]:
        line = self._stream.readline(_REPLY_MAX)
        if not line.endswith(b"\r\n"):
            raise ConnectionError("it has closed the connection")
        kind, text = line[:1], line[1:-2].decode(errors="replace")
        if kind == b"-":
            raise ErrorReply(text[:200])
        if kind in b"+:":
            return [text]
        if kind not in b"$*" or (size := int(text)) > _REPLY_MAX:
            raise ValueError(text)
        if kind == b"*":
            return [word for _ in range(size) for word in self._read()]
        if size < 0:
            return []
        return [self._stream.read(size + 2)[:size].decode(errors="replace")]
