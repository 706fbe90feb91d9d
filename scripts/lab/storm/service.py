"""The program of the storm's process resources: `service.py NAME LABEL [PORT]`.

It answers HTTP requests with its host name and LABEL. It takes a moment to stop, so
that a fault can hit a stop in progress.
"""

import contextlib
import signal
import socket
import sys
import time

STOP_SECONDS = 0.2


def _stop(*_: object) -> None:
    time.sleep(STOP_SECONDS)
    sys.exit(0)


def _serve(label: str, port: int) -> None:
    body = f"{socket.gethostname()} {label}"
    response = f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    with socket.create_server(("", port)) as server:
        while True:
            with contextlib.suppress(OSError), server.accept()[0] as client:
                client.settimeout(0.5)
                if client.recv(4096):
                    client.sendall(response.encode())


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, _stop)
    if len(sys.argv) > 3:
        _serve(sys.argv[2], int(sys.argv[3]))
    signal.pause()
