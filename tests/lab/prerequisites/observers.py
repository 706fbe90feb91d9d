"""The clients and the alert receiver, which run on the switch and know no clusterd."""

import contextlib
import ctypes
import http.client
import json
import os
import socket
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from scripts.lab.topology import NETWORK

SWITCH = f"{NETWORK}.200"
REQUEST_TIMEOUT = 2.0
_CLONE_NEWNET = 0x40000000


def enter_network(pid):
    """Move this thread, and those that it starts, to the network of a process."""
    with Path(f"/proc/{pid}/ns/net").open("rb") as target:
        if ctypes.CDLL(None, use_errno=True).setns(target.fileno(), _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def get(address, port, ca=None):
    """Request a page; with the PEM text `ca` over TLS, and verify the certificate."""
    connection = http.client.HTTPConnection(address, port, timeout=REQUEST_TIMEOUT)
    if ca:
        context = ssl.create_default_context(cadata=ca)
        # As curl and browsers do, accept a certificate without key identifiers.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        connection = http.client.HTTPSConnection(
            address, port, timeout=REQUEST_TIMEOUT, context=context
        )
    with contextlib.closing(connection):
        connection.request("GET", "/")
        with connection.getresponse() as response:
            if response.status != http.HTTPStatus.OK:
                raise ConnectionError(response.status)


def write(protocol, address):
    """Log in to a database with a class of `databases.writer`, and commit a row."""
    with (
        socket.create_connection((address, protocol.port), REQUEST_TIMEOUT) as link,
        link.makefile("rwb") as stream,
    ):
        protocol(stream).write(int(time.monotonic() * 10))


class Client:
    """Repeats a request, and knows since when it has failed."""

    def __init__(self, request):
        self._request = request
        self.served_at = 0.0
        """The beginning of the last request that succeeded."""
        self._failing_since = None

    def run(self, stopping):
        while not stopping.wait(1.0):
            began = time.monotonic()
            try:
                self._request()
            except (OSError, http.client.HTTPException):
                self._failing_since = self._failing_since or began
            else:
                self.served_at, self._failing_since = began, None

    def outage(self):
        """Return the seconds for which all requests have failed."""
        since = self._failing_since
        return 0.0 if since is None else time.monotonic() - since


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.messages.append((time.monotonic(), json.loads(body)))
        self.do_GET()

    def log_message(self, *_):
        pass


class WebServer(ThreadingHTTPServer):
    """A pool member, and a webhook that keeps each message with its time."""

    request_queue_size = 64

    def __init__(self, port, certificate=None):
        super().__init__((SWITCH, port), _Handler)
        self.messages = []
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(
                self.socket, server_side=True, do_handshake_on_connect=False
            )
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_bind(self):
        self.socket.bind(self.server_address)  # The base class looks up a name.

    def handle_error(self, *_):
        """Ignore health checks, which reset their connections."""

    def close(self):
        self.shutdown()
        self.server_close()
