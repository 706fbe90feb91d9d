"""An HTTP backend for `post_client.py`: `POST /SECONDS` echoes its body after a delay.

Run as `python post_backend.py PORT`. SIGTERM ends it at once, so a request survives a
planned stop only if the load balancer has drained the member.
"""

import socket
import sys
import time
from contextlib import suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer


class _Server(ThreadingTCPServer):
    address_family: int = socket.AF_INET6  # Also accepts IPv4.
    allow_reuse_address = True
    request_queue_size = 1024


class _Handler(StreamRequestHandler):
    def handle(self) -> None:
        with suppress(ConnectionError):  # Health checks end with a reset.
            while request := self.rfile.readline().split():
                length = 0
                while header := self.rfile.readline().strip().lower():
                    if header.startswith(b"content-length:"):
                        length = int(header.partition(b":")[2])
                body = self.rfile.read(length)
                if request[0] == b"POST":
                    time.sleep(float(request[1][1:]))
                head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body)
                self.wfile.write(head + body)


if __name__ == "__main__":
    _Server(("::", int(sys.argv[1])), _Handler).serve_forever()
