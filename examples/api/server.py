#!/usr/bin/env python3
"""A tiny HTTP API: `/` and `/health` return the name of the node.

`python3 server.py --port 8080`. It uses only the standard library and stands in for
a real service in examples/control-plane.yaml.
"""

import argparse
import http.server
import json
import socket


class Api(http.server.BaseHTTPRequestHandler):
    """Answers GET with one small JSON document."""

    def do_GET(self) -> None:
        """Serve `/` and `/health`; any other path is a 404."""
        found = self.path in ("/", "/health")
        answer = {"node": socket.gethostname(), "ok": found}
        body = json.dumps(answer).encode() + b"\n"
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Disable logging: health checks arrive ten times a second."""


class Server(http.server.ThreadingHTTPServer):
    """One thread per connection, with a listen backlog for bursts."""

    request_queue_size = 128
    daemon_threads = True


def main() -> None:
    """Serve until killed."""
    parser = argparse.ArgumentParser(description="A tiny HTTP API.")
    parser.add_argument("--port", type=int, default=8080)
    options = parser.parse_args()
    with Server(("", options.port), Api) as server:
        server.serve_forever()


if __name__ == "__main__":
    main()
