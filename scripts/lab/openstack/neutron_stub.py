"""A stub of the Neutron API: every collection is empty.

Nova asks Neutron for ports even for an instance without a network. This file runs on
the lab's controllers, with Debian's Python.
"""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


class Handler(BaseHTTPRequestHandler):
    """Answers GET requests."""

    wbufsize = -1  # A health check closes the connection after the first packet.

    def do_GET(self) -> None:
        """Send an empty collection, or the version document."""
        version, _, name = urlsplit(self.path).path.strip("/").partition("/")
        document: dict[str, object]
        if version == "v2.0" and name:
            document = {name.removesuffix(".json").replace("-", "_"): []}
        else:
            link = {"rel": "self", "href": f"http://{self.headers['Host']}/v2.0/"}
            current = {"id": "v2.0", "status": "CURRENT", "links": [link]}
            document = {"versions": [current]}
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, *_: object, **__: object) -> None:
        """Log only errors."""


if __name__ == "__main__":
    ThreadingHTTPServer(("", 9696), Handler).serve_forever()
