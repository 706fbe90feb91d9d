"""A webhook and a mail server on loopback, which keep what they receive."""

import contextlib
import email
import email.policy
import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler
from socketserver import BaseRequestHandler, StreamRequestHandler, ThreadingTCPServer
from typing import Any


class Receiver(ThreadingTCPServer):
    """`received` has the JSON documents or mails; while `is_down`, all are refused."""

    daemon_threads = True

    def __init__(self, handler: type[BaseRequestHandler]) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.received: list[Any] = []
        self.is_down = False
        self.refused: dict[str, bytes] = {}
        """The mail server's reply for each address that it does not accept."""
        self.commands: list[str] = []
        """The SMTP commands, or the `Authorization` headers."""


class Webhook(BaseHTTPRequestHandler):
    """Accepts JSON by POST."""

    server: Receiver

    def do_POST(self) -> None:
        """Store the body."""
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.commands.append(self.headers.get("Authorization", ""))
        is_down = self.server.is_down
        if not is_down:
            self.server.received.append(body)
        self.send_response(503 if is_down else 204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Log nothing."""


class Smtp(StreamRequestHandler):
    """Accepts mail as in RFC 5321, without extensions."""

    server: Receiver

    def handle(self) -> None:
        """Serve one connection."""
        self.wfile.write(b"421 down\r\n" if self.server.is_down else b"220 test\r\n")
        for line in self.rfile:
            verb = line[:4].upper()
            self.server.commands.append(command := line.decode().strip())
            address = command.partition("<")[2].partition(">")[0]
            if address in self.server.refused:
                self.wfile.write(self.server.refused[address] + b"\r\n")
                continue
            if verb == b"DATA":
                self.wfile.write(b"354 continue\r\n")
                lines = iter(self.rfile.readline, b".\r\n")
                data = b"".join(each.removeprefix(b".") for each in _until_eof(lines))
                mail = email.message_from_bytes(data, policy=email.policy.default)
                self.server.received.append(mail)
            self.wfile.write(b"221 bye\r\n" if verb == b"QUIT" else b"250 ok\r\n")


def _until_eof(lines: Iterator[bytes]) -> Iterator[bytes]:
    return iter(lambda: next(lines, b""), b"")


@contextlib.contextmanager
def receiving(handler: type[BaseRequestHandler], tls=None) -> Iterator[Receiver]:
    """Run a receiver in a thread; `tls` is a server's TLS context."""
    with Receiver(handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield server
        finally:
            server.shutdown()
