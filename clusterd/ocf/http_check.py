"""HTTP health checks: one request on a new connection, with an overall deadline.

A check uses no proxy, follows no redirect and reads at most 64 KiB of the body, so it
tests this service and nothing else. The protocol is handled by h11, the SDK's only
third-party dependency. clusterd's runner preloads it; elsewhere `fetch` imports it.
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import time

from clusterd.ocf.connection import connect, connect_unix, left
from clusterd.ocf.faults import NotInstalled

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    import ssl
    from collections.abc import Mapping

    import h11

BODY_LIMIT = 65536
_HEAD_LIMIT = 65536
_NO_CHECK_TIME = 0x200000
"""X509_V_FLAG_NO_CHECK_TIME of OpenSSL; `ssl` has no name for it."""
_PORTS = {"http": 80, "https": 443}


class Url:
    """A parsed URL: scheme, host, port, and path including the query."""

    def __init__(self, scheme: str, host: str, port: int, path: str) -> None:
        self.scheme = scheme
        self.host = host
        self.port = port
        self.path = path

    @property
    def authority(self) -> str:
        """The value of the Host header."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == _PORTS[self.scheme] else f"{host}:{self.port}"


class Answer:
    """An HTTP response; `body` is truncated at BODY_LIMIT bytes.

    `trusted_until` is the expiry of the server's certificate as Unix time, or None if
    no certificate was verified.
    """

    def __init__(self, status: int, body: bytes) -> None:
        self.status = status
        self.body = body
        self.trusted_until: float | None = None


class Trust:
    """TLS settings: how to verify the server, and the client certificate to present.

    An empty `ca_file` means the system's CAs. `client_key` is needed only if the key is
    not in `client_cert`. `even_expired` accepts an expired certificate, so that the
    caller can check `Answer.trusted_until`.
    """

    def __init__(
        self,
        *,
        ca_file: str = "",
        insecure: bool = False,
        client_cert: str = "",
        client_key: str = "",
        even_expired: bool = False,
    ) -> None:
        self.ca_file = ca_file
        self.insecure = insecure
        self.client_cert = client_cert
        self.client_key = client_key
        self.even_expired = even_expired

    def context(self) -> "ssl.SSLContext":
        """Build the TLS context; raise ValueError if a file cannot be loaded."""
        import ssl  # noqa: PLC0415  # 15 ms, only for https.

        try:
            context = ssl.create_default_context(cafile=self.ca_file or None)
        except OSError as error:
            raise ValueError(f"`{self.ca_file}`: {error.strerror or error}") from None
        # Python 3.13 sets this flag, which refuses most CAs made with `openssl req`.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if self.insecure:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        if self.even_expired:
            context.verify_flags |= _NO_CHECK_TIME
        if self.client_cert:
            # Without a password OpenSSL would ask the terminal for one, and wait.
            key = self.client_key or None
            try:
                context.load_cert_chain(self.client_cert, key, password="")
            except OSError as error:
                files = f"{self.client_cert} {self.client_key}".strip()
                raise ValueError(f"`{files}`: {error.strerror or error}") from None
        return context


def parse_url(text: str) -> Url:
    """Parse `http://host[:port]/path`; raise ValueError if it is invalid."""
    scheme, mark, rest = text.strip().partition("://")
    if not mark or scheme.lower() not in _PORTS:
        raise ValueError("must begin with http:// or https://")
    authority, slash, path = rest.partition("/")
    host, port = _split_port(authority)
    if not host or "@" in authority or any(blank in rest for blank in " \t\r\n"):
        raise ValueError("must be a URL such as http://127.0.0.1:8080/health")
    number = int(port) if port.isdigit() else 0
    if port and not 0 < number < 65536:
        raise ValueError("must have a port from 1 to 65535")
    scheme = scheme.lower()
    return Url(scheme, host, number or _PORTS[scheme], slash + path or "/")


def parse_statuses(text: str) -> list[range]:
    """Parse `200-399,401` into ranges; raise ValueError if it is invalid."""
    ranges = []
    for part in text.replace(" ", "").split(","):
        first, mark, last = part.partition("-")
        if not first.isdigit() or (mark and not last.isdigit()):
            raise ValueError("must be HTTP status codes such as 200-399,401")
        ranges.append(range(int(first), int(last or first) + 1))
    return ranges


def parse_headers(text: str) -> dict[str, str]:
    """Parse lines of `Name: value`; the ValueError never quotes a value."""
    headers = {}
    for number, line in enumerate(text.splitlines(), start=1):
        name, mark, value = line.partition(":")
        if not mark or not name.strip() or " " in name.strip():
            raise ValueError(
                f"has an invalid header in line {number}; write each as `Name: value`"
            )
        headers[name.strip()] = value.strip()
    return headers


def fetch(
    url: Url,
    *,
    method: str,
    seconds: float,
    trust: Trust,
    headers: "Mapping[str, str] | None" = None,
    at: str = "",
) -> Answer:
    """Send one request and return the final response, all within `seconds`.

    `at` is an address or unix socket path to connect to instead of the URL's host.
    Raises OSError (TimeoutError at the deadline), ValueError for a malformed or
    truncated response, and NotInstalled if h11 is missing.
    """
    client = _new_client()
    request = _encode_request(client, url, method, headers or {})
    until = time.monotonic() + seconds
    if at.startswith("/"):
        connection = connect_unix(at, until)
    else:
        connection = connect(at or url.host, url.port, until)
    stream = _Stream(connection, until)
    try:
        if url.scheme == "https":
            stream.start_tls(trust, url.host)
        stream.send(request)
        response = _read_response(client, stream)
        response.trusted_until = stream.trusted_until
        return response
    finally:
        stream.close()


def complaint_about(text: str, seconds: float, trust: Trust | None = None) -> str:
    """GET the URL `text`; return the problem, or an empty string for 200 to 399."""
    trust = trust or Trust()
    try:
        response = fetch(parse_url(text), method="GET", seconds=seconds, trust=trust)
    except (OSError, ValueError) as error:
        return f"{text}: {str(error) or type(error).__name__}"
    return (
        ""
        if 200 <= response.status < 400
        else f"{text} returned HTTP {response.status}"
    )


def _new_client() -> "h11.Connection":
    try:
        import h11  # noqa: PLC0415  # Slow to import; only for a check with a URL.
    except ModuleNotFoundError:
        raise NotInstalled("HTTP checks need the Python package h11") from None
    return h11.Connection(h11.CLIENT, max_incomplete_event_size=_HEAD_LIMIT)


def _encode_request(
    client: "h11.Connection", url: Url, method: str, headers: "Mapping[str, str]"
) -> bytes:
    """Return a request without a body; `headers` override the default ones."""
    import h11  # noqa: PLC0415  # See `_new_client`.

    defaults = {
        "Host": url.authority,
        "User-Agent": "clusterd-check",
        "Accept": "*/*",
        "Connection": "close",
    }
    if method == "POST":
        defaults["Content-Length"] = "0"
    given = {name.lower() for name in headers}
    fields = [each for each in defaults.items() if each[0].lower() not in given]
    fields += headers.items()
    encoded = [(name.encode(), value.strip().encode()) for name, value in fields]
    # h11 accepts only printable ASCII in the request target.
    target = "".join(
        chr(byte) if 0x20 < byte < 0x7F else f"%{byte:02X}"
        for byte in url.path.encode()
    )
    try:
        return client.send(h11.Request(method=method, target=target, headers=encoded))
    except h11.LocalProtocolError:
        # The message of h11 quotes the header, which may hold a secret.
        raise ValueError("invalid method or header in the HTTP request") from None


class _Stream:
    """A connection whose operations share one deadline."""

    def __init__(self, connection: _socket.socket, until: float) -> None:
        self._connection = connection
        self._until = until
        self.trusted_until: float | None = None

    def start_tls(self, trust: Trust, host: str) -> None:
        """Perform the TLS handshake and verify the certificate against `host`."""
        import socket  # noqa: PLC0415  # `ssl` needs it and imports it anyway.
        import ssl  # noqa: PLC0415  # 15 ms, only for https.

        self._connection.settimeout(left(self._until))
        plain = socket.socket(fileno=self._connection.detach())
        plain.settimeout(left(self._until))
        secured = trust.context().wrap_socket(plain, server_hostname=host)
        self._connection = secured
        expiry = (secured.getpeercert() or {}).get("notAfter")
        if isinstance(expiry, str):
            self.trusted_until = ssl.cert_time_to_seconds(expiry)

    def send(self, data: bytes) -> None:
        self._connection.settimeout(left(self._until))
        self._connection.sendall(data)

    def receive(self) -> bytes:
        """Return the next bytes received; empty at end of file."""
        self._connection.settimeout(left(self._until))
        return self._connection.recv(16384)

    def close(self) -> None:
        self._connection.close()


def _read_response(client: "h11.Connection", stream: _Stream) -> Answer:
    """Read the final response (not `103 Early Hints`), up to BODY_LIMIT bytes."""
    import h11  # noqa: PLC0415  # See `_new_client`.

    status, body, has_data = 0, b"", False
    while len(body) < BODY_LIMIT:
        try:
            event = client.next_event()
        except h11.RemoteProtocolError as error:
            raise ValueError(f"invalid HTTP response: {str(error)[:200]}") from None
        if event is h11.NEED_DATA:
            data = stream.receive()
            if not data and not has_data:
                raise ValueError("connection closed without a response")
            has_data = True
            client.receive_data(data)
        elif isinstance(event, (h11.InformationalResponse, h11.Response)):
            status = event.status_code
        elif isinstance(event, h11.Data):
            body += event.data
        else:  # The end of the message, or PAUSED after `101 Switching Protocols`.
            break
    return Answer(status, body[:BODY_LIMIT])


def _split_port(authority: str) -> tuple[str, str]:
    if authority.startswith("["):  # [2001:db8::1]:8080
        host, _, port = authority[1:].partition("]")
        return host, port.removeprefix(":")
    host, _, port = authority.partition(":")
    return host, port
