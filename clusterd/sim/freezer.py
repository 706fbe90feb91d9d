"""Standing still (SIGSTOP, a paused machine): what is due meanwhile happens after."""

from collections.abc import Callable


class Freezer:
    """Lets things happen at once, or when the last of all freezes is over."""

    def __init__(self) -> None:
        self._depth = 0
        self._is_dead = False
        self._deferred: list[Callable[[], None]] = []

    @property
    def is_frozen(self) -> bool:
        """Tell whether nothing happens now."""
        return self._depth > 0

    def do(self, callback: Callable[[], None]) -> None:
        """Let `what` happen now, or in its turn once everything thaws."""
        if self._is_dead:
            return
        if self._depth:
            self._deferred.append(callback)
        else:
            callback()

    def do_first(self, callback: Callable[[], None]) -> None:
        """Let `what` happen now, or before everything else once it thaws."""
        if self._depth and not self._is_dead:
            self._deferred.insert(0, callback)
        else:
            self.do(callback)

    def kill(self) -> None:
        """Let nothing happen any more, also not what was due."""
        self._is_dead = True
        self._deferred.clear()

    def freeze(self) -> None:
        """Stand still, once more."""
        self._depth += 1

    def thaw(self) -> None:
        """Undo one freeze; the last one lets everything happen that was due."""
        self._depth -= 1
        while not self._depth and self._deferred:
            self._deferred.pop(0)()
