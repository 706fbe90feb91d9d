"""A service that says all the time that it lives, and who hears it.

Each start is another generation. One that speaks after a later one has begun should
have been gone by then.
"""

import socket
import threading

from scripts.lab.address_observer import socket_in
from scripts.lab.host import Host
from tests.lab.sightings import Sightings

PORT = 7700
_RECEIVE_TIMEOUT = 0.1
_PROGRAM = f"""\
import os, socket, sys, time
name = f"{{os.uname().nodename}} {{time.time_ns()}}".encode()
channel = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
while True:
    try:
        channel.sendto(name, (sys.argv[1], {PORT}))
    except OSError:
        pass  # The network is gone for a while.
    time.sleep(0.02)
"""


def install(node: Host) -> None:
    """Put the service on a node's disk."""
    (node.disk / "srv/beacon.py").write_text(_PROGRAM)


def command(listener: Host) -> str:
    """Return the command line of the service."""
    return f"/usr/bin/python3 -S /srv/beacon.py {listener.address}"


class BeaconObserver:
    """Listens on a host; `turns` are the generations."""

    def __init__(self, host: Host) -> None:
        """Begin."""
        assert host.pid is not None
        self.sightings = Sightings()
        self._socket = socket_in(host.pid, socket.AF_INET, socket.SOCK_DGRAM, 0)
        self._socket.bind(("", PORT))
        self._socket.settimeout(_RECEIVE_TIMEOUT)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """End the listening."""
        self._stopping.set()
        self._thread.join()
        self._socket.close()

    def _watch(self) -> None:
        while not self._stopping.is_set():
            try:
                self.sightings.record(self._socket.recv(100).decode())
            except TimeoutError:
                continue
