"""An HTTP backend that answers with its host name, and a client for it.

`serve PORT`: `/login` also sets the cookie `session`.
`ask REQUESTS`: send each `[ip, port, path, source, cookie]` of this JSON list on a new
connection, and print a list of `[host name or error, cookie that was set]`.
`hold IP PORT`: print the host name, keep the connection open, then print `closed`.
"""

# ruff: noqa: T201  # A program.
import json
import socket
import sys
import uuid
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


class _Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        name = socket.gethostname().encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(name)))
        if self.path == "/login":
            self.send_header("Set-Cookie", f"session={uuid.uuid4().hex}")
        self.end_headers()
        self.wfile.write(name)


def _ask(ip, port, path, source, cookie):
    with closing(HTTPConnection(ip, port, 1.0, (source, 0))) as connection:
        try:
            connection.request(
                "GET", path, headers={"Cookie": cookie} if cookie else {}
            )
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, HTTPException) as error:
            return type(error).__name__, ""
    name = text if response.status == 200 else str(response.status)
    return name, response.getheader("Set-Cookie", "").partition(";")[0]


def _hold(ip, port):
    connection = HTTPConnection(ip, port, 60.0)
    connection.request("GET", "/")
    print(connection.getresponse().read().decode(), flush=True)
    with suppress(ConnectionError):
        connection.sock.recv(1)
    print("closed", flush=True)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["serve", port]:
            _Server(("", int(port)), _Handler).serve_forever()
        case ["ask", requests]:
            print(json.dumps([_ask(*each) for each in json.loads(requests)]))
        case ["hold", ip, port]:
            _hold(ip, int(port))
