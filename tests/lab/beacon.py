"""A service that keeps sending its instance ID, and an observer for it.

Each start has a new ID. A datagram from an older instance after a newer one has
started proves that both ran at once.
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
        pass  # The network is temporarily down.
    time.sleep(0.02)
"""


def install(node: Host) -> None:
    """Write the service's script to a node's disk."""
    (node.disk / "srv/beacon.py").write_text(_PROGRAM)


def command(listener: Host) -> str:
    """Return the command line of the service."""
    return f"/usr/bin/python3 -S /srv/beacon.py {listener.address}"


class BeaconObserver:
    """Listens on a host; `sightings` has the instance IDs received."""

    def __init__(self, host: Host) -> None:
        assert host.pid is not None
        self.sightings = Sightings()
        self._socket = socket_in(host.pid, socket.AF_INET, socket.SOCK_DGRAM, 0)
        self._socket.bind(("", PORT))
        self._socket.settimeout(_RECEIVE_TIMEOUT)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop listening."""
        self._stopping.set()
        self._thread.join()
        self._socket.close()

    def _watch(self) -> None:
        while not self._stopping.is_set():
            try:
                self.sightings.record(self._socket.recv(100).decode())
            except TimeoutError:
                continue
