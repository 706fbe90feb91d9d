"""Cache a function of an immutable value by the identity of that value.

The replicated state is copied along the changed path, so its unchanged parts remain the
same objects. An index of such a part is therefore built once and shared by all states.
Hashing or comparing the part instead would cost as much as building the index.
"""

from collections.abc import Callable
from typing import Generic, TypeVar

Source = TypeVar("Source")
Result = TypeVar("Result")

RESULTS_KEPT = 16


class IdentityCache(Generic[Source, Result]):
    """A decorator for a pure function of one argument that is never modified."""

    def __init__(self, compute: Callable[[Source], Result]) -> None:
        self._compute = compute
        # An entry keeps its source alive, so that the id cannot be reused.
        self._known: dict[int, tuple[Source, Result]] = {}

    def __call__(self, source: Source) -> Result:
        """Return the result for `source`; the caller must not modify it."""
        known = self._known.get(id(source))
        if known is not None:
            return known[1]
        result = self._compute(source)
        self.store(source, result)
        return result

    def store(self, source: Source, result: Result) -> None:
        """Cache a result that the caller has derived from an earlier one."""
        known = self._known
        known[id(source)] = (source, result)
        if len(known) > RESULTS_KEPT:
            del known[next(iter(known))]
