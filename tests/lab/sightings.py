"""Record who was seen when; two senders that are active at once alternate."""

import time


class Sightings:
    """The senders that an observer has seen. Times are from `time.monotonic`."""

    def __init__(self) -> None:
        self._records: list[tuple[float, str]] = []

    def record(self, sender: str) -> None:
        """Record that `sender` was seen now."""
        self._records.append((time.monotonic(), sender))

    def since(self, start: float) -> list[str]:
        """Return the senders seen since `start`, without consecutive repeats."""
        senders: list[str] = []
        for at, sender in list(self._records):
            if at >= start and senders[-1:] != [sender]:
                senders.append(sender)
        return senders

    def has_overlap(self, start: float) -> bool:
        """Return whether a sender was seen again after another had taken over."""
        senders = self.since(start)
        return len(senders) != len(set(senders))
