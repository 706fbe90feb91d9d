"""Simulate SIGSTOP or a paused machine by deferring callbacks until it resumes."""

from collections.abc import Callable


class Freezer:
    """Runs callbacks immediately, or queues them while frozen."""

    def __init__(self) -> None:
        self._depth = 0
        self.is_dead = False
        self._deferred: list[Callable[[], None]] = []

    @property
    def is_frozen(self) -> bool:
        """Whether callbacks are being deferred."""
        return self._depth > 0

    def do(self, callback: Callable[[], None]) -> None:
        """Run a callback now, or queue it if frozen."""
        if self.is_dead:
            return
        if self._depth:
            self._deferred.append(callback)
        else:
            callback()

    def kill(self) -> None:
        """Drop the queued callbacks and ignore all future ones."""
        self.is_dead = True
        self._deferred.clear()

    def freeze(self) -> None:
        """Start deferring callbacks; calls nest."""
        self._depth += 1

    def thaw(self) -> None:
        """Undo one `freeze`; the last one runs the queued callbacks."""
        self._depth -= 1
        while not self._depth and self._deferred:
            self._deferred.pop(0)()
