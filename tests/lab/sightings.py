"""Who was heard, one after the other; two that are there at once take turns."""

import time


class Sightings:
    """What a witness has heard. Instants: `time.monotonic`."""

    def __init__(self) -> None:
        """Begin with nothing heard."""
        self._records: list[tuple[float, str]] = []

    def record(self, sender: str) -> None:
        """Note that `who` was heard just now."""
        self._records.append((time.monotonic(), sender))

    def since(self, start: float) -> list[str]:
        """Return who was heard since then, each time another one was."""
        senders: list[str] = []
        for at, sender in list(self._records):
            if at >= start and senders[-1:] != [sender]:
                senders.append(sender)
        return senders

    def has_overlap(self, start: float) -> bool:
        """Tell whether somebody spoke again after another one had."""
        senders = self.since(start)
        return len(senders) != len(set(senders))
