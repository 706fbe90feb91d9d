"""HTTP clients that send POST requests and never retry one.

Runs in a lab host as `python post_client.py URL RATE SLOW` until its standard input is
closed. It prints one line per request: the kind of client, the start in CLOCK_BOOTTIME
seconds, the delay, and the error if there was one.
"""

import http.client
import select
import ssl
import sys
import threading
import time
from urllib.parse import urlsplit

KINDS = ("new", "busy", "idle", "slow")
TIMEOUT = 15.0
"""Seconds for a connect or a response; a request that hangs fails after it."""
_IDLE_PERIODS = (0.7, 1.9, 7.0)
_TEST_AFTER = 0.25
"""Seconds of silence after which a client tests its socket before it sends."""


def _now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class _Clients:
    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._tls.check_hostname = False
        self._tls.verify_mode = ssl.CERT_NONE
        self._stopped = threading.Event()
        self._output = threading.Lock()

    def run(self, rate: float, slow: float) -> None:
        """Give half of `rate` to new connections, and half to a busy one."""
        loops = [("busy", 2 / rate, 0.0), ("slow", 0.1, slow)]
        loops += [("idle", period, 0.0) for period in _IDLE_PERIODS]
        for arguments in loops:
            threading.Thread(target=self._keep_alive, args=arguments).start()
        # New connections do not wait for each other, as independent users do not.
        while not select.select([sys.stdin], [], [], 2 / rate)[0]:
            threading.Thread(target=self._once).start()
        self._stopped.set()

    def _once(self) -> None:
        connection = self._connection()
        self._post(connection, "new", 0.0)
        connection.close()

    def _keep_alive(self, kind: str, period: float, duration: float) -> None:
        connection = self._connection()
        while True:
            self._post(connection, kind, duration)
            ended = _now()
            if self._stopped.wait(period):
                return
            is_stale = connection.sock and _now() - ended > _TEST_AFTER
            if is_stale and select.select([connection.sock], [], [], 0)[0]:
                connection.close()  # The next request connects again.

    def _connection(self) -> http.client.HTTPConnection:
        place = self._url.netloc
        if self._url.scheme == "https":
            return http.client.HTTPSConnection(
                place, timeout=TIMEOUT, context=self._tls
            )
        return http.client.HTTPConnection(place, timeout=TIMEOUT)

    def _post(
        self, connection: http.client.HTTPConnection, kind: str, duration: float
    ) -> None:
        start = _now()
        body = f"{kind} {start}".encode()
        try:
            connection.request("POST", f"/{duration}", body)
            response = connection.getresponse()
            is_echoed = response.read() == body
            error = "" if is_echoed else f"wrong response, status {response.status}"
        except (OSError, http.client.HTTPException) as failure:
            error = repr(failure)
            connection.close()
        delay = _now() - start - duration
        with self._output:
            sys.stdout.write(f"{kind} {start:.4f} {delay:.4f} {error}\n")
            sys.stdout.flush()


if __name__ == "__main__":
    _Clients(sys.argv[1]).run(float(sys.argv[2]), float(sys.argv[3]))
