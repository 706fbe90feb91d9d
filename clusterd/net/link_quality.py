"""How good one way to a peer is: round trip, loss, how often it breaks.

Counted from the renewals, which go out on every way several times a second and are
answered on the way they came. On a TCP connection nothing is lost for good: lost is
what was not answered in time to be of use.
"""

from collections import deque
from dataclasses import dataclass

from clusterd.model.names import NodeName

ACK_TIMEOUT = 0.5
"""Seconds after which an answer counts as lost."""
LOSS_WINDOW = 100
"""Renewals whose fate is remembered."""
FLAP_WINDOW = 300.0
"""Seconds for which a broken connection is held against a way."""
FLAP_THRESHOLD = 3
"""So many breaks within that time are too many."""


class LinkQuality:
    """What is known of one way. `now` is the loop's clock, in seconds."""

    def __init__(self) -> None:
        self.is_connected = False
        self.rtt: float | None = None
        """Seconds; None before the first answer."""
        self.last_error = ""
        """Why it is not connected; empty while it is."""
        self._pending: dict[int, float] = {}
        self._outcomes: deque[bool] = deque(maxlen=LOSS_WINDOW)
        self._disconnects: deque[float] = deque(maxlen=FLAP_THRESHOLD)

    def record_renewal(self, sequence: int, now: float) -> None:
        """Note that the renewal of this number goes out."""
        self._expire_pending(now)
        self._pending[sequence] = now

    def record_ack(self, sequence: int, now: float) -> None:
        """Note that the answer to it came back this way."""
        sent = self._pending.pop(sequence, None)
        if sent is not None:
            self.rtt = now - sent
            self._outcomes.append(now - sent <= ACK_TIMEOUT)

    def set_connected(self, now: float, *, is_up: bool) -> None:
        """Note that the heartbeat stream is up, or has ended."""
        if self.is_connected and not is_up:
            self._disconnects.append(now)
            self._outcomes.extend(False for _ in self._pending)
            self._pending.clear()
        if is_up:
            self.last_error = ""
        self.is_connected = is_up

    def loss(self, now: float) -> float:
        """Return the part of the last renewals that was not answered in time."""
        self._expire_pending(now)
        return (
            self._outcomes.count(False) / len(self._outcomes) if self._outcomes else 0.0
        )

    def is_flapping(self, now: float) -> bool:
        """Tell whether it broke too often lately."""
        breaks = self._disconnects
        return len(breaks) == FLAP_THRESHOLD and now - breaks[0] < FLAP_WINDOW

    def _expire_pending(self, now: float) -> None:
        late = [
            number for number, sent in self._pending.items() if now - sent > ACK_TIMEOUT
        ]
        for number in late:
            del self._pending[number]
            self._outcomes.append(False)


@dataclass(frozen=True, slots=True)
class LinkTarget:
    """Who is dialled, where, and what is known of that way."""

    peer: NodeName
    address: str
    quality: LinkQuality
