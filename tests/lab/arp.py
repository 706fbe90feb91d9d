"""Who answers for an address: an outsider that asks the whole network all the time."""

import socket
import struct
import threading
import time

from scripts.lab.address_observer import socket_in
from scripts.lab.host import Host
from tests.lab.turns import Turns

PERIOD = 0.01
_ETHERTYPE = 0x0806
_FRAME = struct.Struct("!6s6sH HHBBH 6s4s6s4s")
_ASKS, _ANSWERS = 1, 2
_ALL = b"\xff" * 6


class ArpWitness:
    """Asks from a host's `eth0` for one IPv4 address; `turns` are the answering MACs.

    Holding an address does harm only to whom it answers: one that the packet filter
    silences is in the kernel's list, but nobody hears of it.
    """

    def __init__(self, place: Host, wanted: str) -> None:
        """Begin."""
        assert place.pid is not None
        self.turns = Turns()
        self._socket = socket_in(place.pid, socket.AF_PACKET, socket.SOCK_RAW, 0)
        self._socket.bind(("eth0", _ETHERTYPE))
        self._socket.settimeout(PERIOD)
        self._own, self._wanted = map(socket.inet_aton, (place.address, wanted))
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """End the asking."""
        self._ended.set()
        self._thread.join()
        self._socket.close()

    def _watch(self) -> None:
        mac = self._socket.getsockname()[4]
        who = (_ALL, mac, _ETHERTYPE, 1, 0x0800, 6, 4, _ASKS, mac, self._own)
        question = _FRAME.pack(*who, bytes(6), self._wanted)
        asked_at = 0.0
        while not self._ended.is_set():
            if time.monotonic() - asked_at >= PERIOD:
                asked_at = time.monotonic()
                self._socket.send(question)
            try:
                heard = _FRAME.unpack(self._socket.recv(2048)[: _FRAME.size])
            except TimeoutError:
                continue
            if heard[7] == _ANSWERS and heard[9] == self._wanted:
                self.turns.note(heard[8].hex(":"))
