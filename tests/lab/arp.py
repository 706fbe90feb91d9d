"""Record which hosts answer ARP requests for an address."""

import socket
import struct
import threading
import time

from scripts.lab.address_observer import socket_in
from scripts.lab.host import Host
from tests.lab.sightings import Sightings

PERIOD = 0.01
_ETHERTYPE = 0x0806
_FRAME = struct.Struct("!6s6sH HHBBH 6s4s6s4s")
_REQUEST, _REPLY = 1, 2
_BROADCAST = b"\xff" * 6


class ArpObserver:
    """Sends ARP requests from a host; `sightings` has the MACs that reply.

    An address that the packet filter blocks is still configured in the kernel, but
    causes no conflict. Only ARP shows the difference.
    """

    def __init__(self, host: Host, address: str) -> None:
        assert host.pid is not None
        self.sightings = Sightings()
        self._socket = socket_in(host.pid, socket.AF_PACKET, socket.SOCK_RAW, 0)
        self._socket.bind(("eth0", _ETHERTYPE))
        self._socket.settimeout(PERIOD)
        self._own, self._target = map(socket.inet_aton, (host.address, address))
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop sending requests."""
        self._stopping.set()
        self._thread.join()
        self._socket.close()

    def _watch(self) -> None:
        mac = self._socket.getsockname()[4]
        header = (
            _BROADCAST,
            mac,
            _ETHERTYPE,
            1,
            0x0800,
            6,
            4,
            _REQUEST,
            mac,
            self._own,
        )
        request = _FRAME.pack(*header, bytes(6), self._target)
        sent_at = 0.0
        while not self._stopping.is_set():
            if time.monotonic() - sent_at >= PERIOD:
                sent_at = time.monotonic()
                self._socket.send(request)
            try:
                reply = _FRAME.unpack(self._socket.recv(2048)[: _FRAME.size])
            except TimeoutError:
                continue
            if reply[7] == _REPLY and reply[9] == self._target:
                self.sightings.record(reply[8].hex(":"))
