"""The synchronous API client. It imports little, to keep `clusterctl` fast."""

import socket
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress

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
"""The hint shown when the local daemon is unreachable."""
GRACE = 1.0
"""Seconds beyond the request timeout before a node counts as unreachable."""
_CHUNK = 65_536
_WAKE_INTERVAL = 0.5
"""Longest blocking read on an endless stream, in seconds.

Python handles a signal that arrives just before a system call only after the call
returns, so an unbounded read could miss a Ctrl-C.
"""


class AnswerFault(Exception):
    """An API request failed; `fault` has the error code, message and hint."""

    def __init__(self, fault: Fault) -> None:
        super().__init__(f"{fault.code}: {fault.text}")
        self.fault = fault


ApiError = AnswerFault
"""The preferred name; the class keeps the name under which it was released."""


class NoDaemonError(AnswerFault):
    """No daemon listens, as opposed to one that is slow or silent."""


class Client(ABC):
    """Base class of API clients; opens one connection per request.

    `place` names the socket or cluster in error messages.
    """

    def __init__(self, target: str, author: str, grace: float) -> None:
        self.place = target
        self.author = author
        self.grace = grace

    @abstractmethod
    def _connect(self, timeout: float) -> socket.socket:
        """Return a connected socket with this timeout. Raises ApiError."""

    def _diagnose(self, fault: Fault) -> Fault:
        """Return a more specific error for a failed connection, if one is known."""
        return fault

    def request(
        self,
        verb: str,
        args: Mapping[str, Json] | None = None,
        timeout: float = TIMEOUT,
    ) -> Json:
        """Send a request and return its result, ignoring events. Raises ApiError."""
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
        """Send a request; iterate over the stream for events, then read `result`.

        With `endless`, reads never time out. Raises ApiError, here or while iterating.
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
            cause = describe_os_error(error)
            raise ApiError(
                self._diagnose(unreachable_error(self.place, cause))
            ) from None
        if endless:
            connection.settimeout(_WAKE_INTERVAL)
        return Stream(
            connection, self.place, None if endless else timeout, self._diagnose
        )


class LocalClient(Client):
    """A client for the local daemon's Unix socket."""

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
            is_silent = isinstance(error, TimeoutError | BlockingIOError)  # Backlog.
            kind = ApiError if is_silent else NoDaemonError
            raise kind(self._connect_error(error)) from None
        return connection

    def _connect_error(self, error: OSError) -> Fault:
        if isinstance(error, PermissionError):
            return Fault(
                code="E-FORBIDDEN",
                text=f"permission denied: cannot open {self.place}",
                hint="run the command as root, or as the daemon's user",
                exit=Exit.FORBIDDEN,
            )
        return unreachable_error(self.place, describe_os_error(error))


def unreachable_error(target: str, cause: str, hint: str = LOCAL_DAEMON_HINT) -> Fault:
    """Return the E-UNREACHABLE error for a failed connection."""
    return Fault(
        code="E-UNREACHABLE",
        text=f"no daemon on {target} ({cause})",
        hint=hint,
        exit=Exit.UNREACHABLE,
    )


def describe_os_error(error: OSError) -> str:
    """Return the system's message in lower case, such as `permission denied`."""
    return (error.strerror or str(error)).lower()


class Stream:
    """The response to one request: an iterable of events, then `result`."""

    def __init__(
        self,
        connection: socket.socket,
        target: str,
        timeout: float | None,
        diagnose: Callable[[Fault], Fault] = lambda fault: fault,
    ) -> None:
        self._diagnose = diagnose
        self._has_response = False
        self._connection = connection
        self._place = target
        self._timeout = timeout
        self._buffer = bytearray()
        self.result: Json = None

    def __enter__(self) -> "Stream":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connection, which ends a streaming request.

        Safe to call from any thread; it wakes a thread that is waiting for an event.
        """
        with suppress(OSError):  # The peer may have closed already.
            self._connection.shutdown(socket.SHUT_RDWR)
        self._connection.close()

    def __iter__(self) -> Iterator[Json]:
        """Yield the events as they arrive. Raises ApiError."""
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
        daemon = f"the daemon on {self._place}"
        try:
            if chunk := self._connection.recv(_CHUNK):
                self._has_response = True
                return chunk
            text = f"{daemon} closed the connection without responding"
        except OSError as error:
            # A TimeoutError with an errno is ETIMEDOUT: the connection is dead.
            if not isinstance(error, TimeoutError) or error.errno is not None:
                cause = describe_os_error(error)
                text = f"lost the connection to {self._place} ({cause})"
            elif self._timeout is None:
                return b""
            else:
                text = f"{daemon} did not answer in {self._timeout:g} s"
        fault = Fault(
            code="E-UNREACHABLE",
            text=text,
            hint=LOCAL_DAEMON_HINT,
            exit=Exit.UNREACHABLE,
            is_unknown=True,
        )
        raise ApiError(fault if self._has_response else self._diagnose(fault))
