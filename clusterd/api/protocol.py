"""The API wire format: requests and responses as lines of JSON.

A connection carries one request line, any number of event lines, and a final `done` or
`error` line. Every client imports this module, so keep its imports cheap.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from typing import NotRequired, TypeAlias, TypedDict, cast

Json: TypeAlias = "bool | int | float | str | list[Json] | dict[str, Json] | None"

PROTOCOL = 1
SOCKET_PATH = "/run/clusterd/api.sock"
TIMEOUT = 1.0
"""Default request timeout, in seconds."""
TIMEOUT_MAX = 86_400.0
REQUEST_BYTES = 2 * 1024 * 1024
"""Enough for a configuration with thousands of resources."""
WEB_SOCKET = "private/web/api.sock"
"""The socket of the web process, relative to the daemon's runtime directory."""
WEB_PORT = 7440
WEB_REQUEST_BYTES = 256 * 1024
WEB_REQUESTS_MAX = 8
RESPONSE_BYTES = 64 * 1024 * 1024


class Exit(IntEnum):
    """Exit statuses of `clusterctl`; see docs/reference/cli.md."""

    DONE = 0
    REFUSED = 1
    NO = 2
    UNKNOWN = 3
    FORBIDDEN = 4
    NOT_FOUND = 5
    CONFLICT = 6
    NOT_SAFE = 7
    UNREACHABLE = 8
    DIFFERS = 10
    USAGE = 64
    TIMEOUT = 124
    INTERRUPTED = 130


class ProtocolError(Exception):
    """A request or response is malformed or too large."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """An API request. `verb` is the method name and `timeout` is in seconds."""

    verb: str
    args: Mapping[str, Json] = field(default_factory=dict)
    author: str = ""
    timeout: float = TIMEOUT
    token: str = field(default="", repr=False)
    """The user's token; only the socket of the web process uses it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Event:
    """An intermediate message of a streaming method."""

    data: Json


@dataclass(frozen=True, slots=True, kw_only=True)
class Done:
    """The final message of a successful request."""

    data: Json


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """An API error: stable code, message, hint and exit status.

    `is_unknown` means that the outcome is unknown: the change may still be applied.
    """

    code: str
    text: str
    hint: str = ""
    exit: Exit = Exit.REFUSED
    is_unknown: bool = False


class FaultDocument(TypedDict):
    """An error: stable code, message, hint and exit status.

    `unknown` is true if the change may still be applied.
    """

    code: str
    text: str
    hint: str
    exit: int
    unknown: NotRequired[bool]


Response: TypeAlias = Event | Done | Fault


def encode_request(request: Request) -> bytes:
    """Encode a request as one line. Raises ProtocolError if it is too large."""
    line = _encode_line(
        {
            "verb": request.verb,
            "args": dict(request.args),
            "author": request.author,
            "timeout": request.timeout,
            **({"token": request.token} if request.token else {}),
        }
    )
    if len(line) > REQUEST_BYTES:
        raise ProtocolError(
            f"the request has {len(line)} bytes, at most {REQUEST_BYTES} are allowed"
        )
    return line


def decode_request(line: bytes) -> Request:
    """Decode a request line. Raises ProtocolError."""
    data = _decode_object(line)
    verb, args = data.get("verb"), data.get("args", {})
    author, timeout = data.get("author", ""), data.get("timeout", TIMEOUT)
    if not isinstance(verb, str) or not verb:
        raise ProtocolError("`verb` must be a non-empty string")
    if not isinstance(args, dict):
        raise ProtocolError("`args` must be an object")
    if not isinstance(author, str):
        raise ProtocolError("`author` must be a string")
    if isinstance(timeout, bool) or not isinstance(timeout, int | float):
        raise ProtocolError("`timeout` must be a number of seconds")
    if not 0 < timeout <= TIMEOUT_MAX:
        raise ProtocolError(f"`timeout` must be in (0, {TIMEOUT_MAX:.0f}] seconds")
    if not isinstance(token := data.get("token", ""), str):
        raise ProtocolError("`token` must be a string")
    return Request(
        verb=verb, args=args, author=author, timeout=float(timeout), token=token
    )


def encode_response(response: Response) -> bytes:
    """Encode a response as one line."""
    match response:
        case Event(data=data):
            return _encode_line({"event": data})
        case Done(data=data):
            return _encode_line({"done": data})
        case Fault():
            return _encode_line({"error": cast("Json", error_document(response))})


def error_document(fault: Fault) -> FaultDocument:
    """Return an error as it is sent to clients and printed by `-o json`."""
    data = FaultDocument(
        code=fault.code, text=fault.text, hint=fault.hint, exit=int(fault.exit)
    )
    if fault.is_unknown:
        data["unknown"] = True
    return data


def decode_response(line: bytes) -> Response:
    """Decode a response line. Raises ProtocolError."""
    data = _decode_object(line)
    if "event" in data:
        return Event(data=data["event"])
    if "done" in data:
        return Done(data=data["done"])
    error = data.get("error")
    if not isinstance(error, dict):
        raise ProtocolError("the response has no `event`, `done` or `error` key")
    return Fault(
        code=str(error.get("code", "E-UNKNOWN")),
        text=str(error.get("text", "")),
        hint=str(error.get("hint", "")),
        exit=_exit(error.get("exit")),
        is_unknown=error.get("unknown") is True,
    )


def _exit(number: Json) -> Exit:
    try:
        return Exit(number) if isinstance(number, int) else Exit.REFUSED
    except ValueError:  # A newer daemon may use other exit statuses.
        return Exit.REFUSED


def _encode_line(data: dict[str, Json]) -> bytes:
    # Agent output may contain lone surrogates (from invalid UTF-8). JSON's default
    # ASCII escaping can encode them; UTF-8 cannot.
    return json.dumps(data, separators=(",", ":")).encode() + b"\n"


def _decode_object(line: bytes) -> dict[str, Json]:
    try:
        data: Json = json.loads(line)
    except (ValueError, RecursionError) as error:
        raise ProtocolError(f"not JSON: {error}") from None
    if not isinstance(data, dict):
        raise ProtocolError("not a JSON object")
    return data
