"""Open TCP and unix socket connections with a deadline that includes name lookup."""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import time

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    # Host and port; a link-local host includes its interface (`fe80::1%eth0`).
    Address = tuple[str | int | bytes, ...]


def left(until: float) -> float:
    """Return the seconds until the monotonic time `until`.

    Raises TimeoutError if it has passed.
    """
    seconds = until - time.monotonic()
    if seconds <= 0:
        raise TimeoutError("timed out")
    return seconds


def connect(host: str, port: int, until: float) -> _socket.socket:
    """Connect to the first address of a host that accepts; raises OSError."""
    last_error: OSError = OSError(f"`{host}` has no address")
    for family, address in resolve(host, port, until):
        connection = _socket.socket(family, _socket.SOCK_STREAM)
        try:
            connection.settimeout(left(until))
            connection.connect(address)
        except OSError as error:
            connection.close()
            last_error = error
        else:
            return connection
    raise last_error


def resolve(host: str, port: int, until: float) -> "list[tuple[int, Address]]":
    """Return the families and socket addresses of a host name or number."""
    try:
        return [(parse_address(host), (host, port))]
    except ValueError:
        return _look_up(host, port, until)


def parse_address(text: str) -> int:
    """Return the family of a numeric address; raise ValueError if it is invalid."""
    for family in (_socket.AF_INET, _socket.AF_INET6):
        try:
            _socket.inet_pton(family, text)
        except OSError:
            continue
        return int(family)
    raise ValueError("must be an IP address such as 192.0.2.1")


def is_answered(host: str, port: int, seconds: float) -> bool:
    """Return whether a TCP port accepts connections."""
    try:
        connect(host, port, time.monotonic() + seconds).close()
    except OSError:
        return False
    return True


def connect_unix(path: str, until: float) -> _socket.socket:
    """Connect to a unix socket; raises OSError."""
    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_STREAM)
    try:
        connection.settimeout(left(until))
        connection.connect(path)
    except OSError:
        connection.close()
        raise
    return connection


def is_answered_unix(path: str, seconds: float) -> bool:
    """Return whether a unix socket accepts connections."""
    try:
        connect_unix(path, time.monotonic() + seconds).close()
    except OSError:
        return False
    return True


def _look_up(host: str, port: int, until: float) -> "list[tuple[int, Address]]":
    """Resolve a name in a thread, because `getaddrinfo` has no timeout."""
    import threading  # noqa: PLC0415  # Only for hosts that are names.

    found: list[tuple[int, Address]] = []

    def look() -> None:
        try:
            results = _socket.getaddrinfo(
                host, port, 0, _socket.SOCK_STREAM, _socket.IPPROTO_TCP
            )
        except OSError:
            return
        found.extend((each[0], each[4]) for each in results)

    thread = threading.Thread(target=look, daemon=True)
    thread.start()
    thread.join(left(until))
    if thread.is_alive():
        raise TimeoutError(f"DNS lookup of `{host}` timed out")
    return list(found)
