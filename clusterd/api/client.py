"""A synchronous client for the doors. Standard library only, and little of it."""

import socket
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import suppress
from types import TracebackType

from clusterd.api.protocol import (
    RESPONSE_BYTES,
    SOCKET_PATH,
    TIMEOUT,
    Done,
    Event,
    Exit,
    Fault,
    Json,
    ProtocolError,
    Request,
    Response,
    decode_response,
    encode_request,
)

LOCAL_DAEMON_HINT = "systemctl status clusterd"
"""The hint where the daemon of this machine is the one that does not answer."""
GRACE = 1.0
"""Seconds a node may be late before it counts as unreachable."""
_CHUNK = 65_536
_WAKE_INTERVAL = 0.5
"""Seconds an endless stream blocks at a time. Python handles a signal that comes just
before a system call only after it: without an end, that Ctrl-C would be lost."""


class ApiError(Exception):
    """The node (or the way to it) answered with a fault."""

    def __init__(self, fault: Fault) -> None:
        super().__init__(f"{fault.code}: {fault.text}")
        self.fault = fault


class Client(ABC):
    """Asks one daemon; one connection per request. `place` is what users call it."""

    def __init__(self, target: str, author: str, grace: float) -> None:
        self.place = target
        self.author = author
        self.grace = grace

    @abstractmethod
    def _connect(self, timeout: float) -> socket.socket:
        """Return a connection whose silence ends after `timeout`, or AnswerFault."""

    def request(
        self,
        verb: str,
        args: Mapping[str, Json] | None = None,
        timeout: float = TIMEOUT,
    ) -> Json:
        """Ask, skip events, return the answer. Raises AnswerFault."""
        with self.stream(verb, args, timeout) as stream:
            for _ in stream:
                pass
            return stream.result

    def stream(
        self,
        verb: str,
        args: Mapping[str, Json] | None = None,
        timeout: float = TIMEOUT,
        *,
        endless: bool = False,
    ) -> "Stream":
        """Ask; iterate over the events, then `result` is the answer.

        `endless`: however long it is silent, that is no fault. Raises AnswerFault,
        here or while iterating.
        """
        request = Request(
            verb=verb, args=args or {}, author=self.author, timeout=timeout
        )
        try:
            line = encode_request(request)
        except ProtocolError as error:
            fault = Fault(code="E-TOO-LARGE", text=str(error), exit=Exit.USAGE)
            raise ApiError(fault) from None
        connection = self._connect(timeout + self.grace)
        try:
            connection.sendall(line)
        except OSError as error:
            connection.close()
            raise ApiError(
                unreachable_error(self.place, describe_os_error(error))
            ) from None
        if endless:
            connection.settimeout(_WAKE_INTERVAL)
        return Stream(connection, self.place, None if endless else timeout)


class LocalClient(Client):
    """Asks the daemon of this machine through its unix socket."""

    def __init__(
        self, path: str = SOCKET_PATH, author: str = "", grace: float = GRACE
    ) -> None:
        super().__init__(path, author, grace)

    def _connect(self, timeout: float) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        connection.settimeout(timeout)
        try:
            connection.connect(self.place)
        except OSError as error:
            connection.close()
            raise ApiError(self._connect_error(error)) from None
        return connection

    def _connect_error(self, error: OSError) -> Fault:
        if isinstance(error, PermissionError):
            return Fault(
                code="E-FORBIDDEN",
                text=f"permission denied: cannot open {self.place}",
                hint="run it as root, or as the user the daemon runs as",
                exit=Exit.FORBIDDEN,
            )
        return unreachable_error(self.place, describe_os_error(error))


def unreachable_error(target: str, cause: str, hint: str = LOCAL_DAEMON_HINT) -> Fault:
    """Return the fault of a daemon that nobody can reach."""
    return Fault(
        code="E-UNREACHABLE",
        text=f"no daemon on {target} ({cause})",
        hint=hint,
        exit=Exit.UNREACHABLE,
    )


def describe_os_error(error: OSError) -> str:
    """Return why a connection failed, in a few words."""
    return (error.strerror or str(error)).lower()


class Stream:
    """The answer to one request: events to iterate over, then `result`."""

    def __init__(
        self, connection: socket.socket, target: str, timeout: float | None
    ) -> None:
        self._connection = connection
        self._place = target
        self._timeout = timeout
        self._buffer = bytearray()
        self.result: Json = None

    def __enter__(self) -> "Stream":
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Hang up; the node stops working for this request.

        From any thread: one that waits for the next event wakes up.
        """
        with suppress(OSError):  # The other side may have gone already.
            self._connection.shutdown(socket.SHUT_RDWR)
        self._connection.close()

    def __iter__(self) -> Iterator[Json]:
        """Yield the events as they come. Raises AnswerFault."""
        while True:
            response = self._read_response()
            match response:
                case Event(data=data):
                    yield data
                case Done(data=data):
                    self.result = data
                    return
                case Fault():
                    raise ApiError(response)

    def _read_response(self) -> Response:
        try:
            return decode_response(self._read_line())
        except ProtocolError as error:
            fault = Fault(code="E-PROTOCOL", text=str(error), exit=Exit.UNREACHABLE)
            raise ApiError(fault) from None

    def _read_line(self) -> bytes:
        scanned = 0
        while (end := self._buffer.find(b"\n", scanned)) < 0:
            scanned = len(self._buffer)
            if scanned > RESPONSE_BYTES:
                raise ProtocolError(f"the response exceeds {RESPONSE_BYTES} bytes")
            self._buffer += self._receive()
        line = bytes(self._buffer[:end])
        del self._buffer[: end + 1]
        return line

    def _receive(self) -> bytes:
        try:
            chunk = self._connection.recv(_CHUNK)
        except OSError as error:
            # A timeout with a number is the kernel's: the connection is dead.
            if not isinstance(error, TimeoutError) or error.errno is not None:
                text = (
                    f"lost the connection to {self._place} ({describe_os_error(error)})"
                )
            elif self._timeout is None:
                return b""
            else:
                limit = f"{self._timeout:g} s"
                text = f"the daemon on {self._place} did not answer in {limit}"
            raise ApiError(_no_response_error(text)) from None
        if not chunk:
            text = (
                f"the daemon on {self._place} closed the connection without responding"
            )
            raise ApiError(_no_response_error(text))
        return chunk


def _no_response_error(text: str) -> Fault:
    return Fault(
        code="E-UNREACHABLE",
        text=text,
        hint=LOCAL_DAEMON_HINT,
        exit=Exit.UNREACHABLE,
        is_unknown=True,
    )
