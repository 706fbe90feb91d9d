"""Cache a function of an immutable value by the identity of that value.

The replicated state is copied along the changed path, so its unchanged parts remain the
same objects. An index of such a part is therefore built once and shared by all states.
Hashing or comparing the part instead would cost as much as building the index.
"""

from collections.abc import Callable
from typing import Generic, TypeVar, TypeVarTuple

Sources = TypeVarTuple("Sources")
Result = TypeVar("Result")

RESULTS_KEPT = 16


class IdentityCache(Generic[*Sources, Result]):
    """A decorator for a pure function whose arguments are never modified."""

    def __init__(
        self, compute: Callable[[*Sources], Result], kept: int = RESULTS_KEPT
    ) -> None:
        self._compute = compute
        self._kept = kept
        # An entry keeps its sources alive, so that their ids cannot be reused.
        self._known: dict[object, tuple[object, Result]] = {}

    def __call__(self, *sources: *Sources) -> Result:
        """Return the result for `sources`; the caller must not modify it."""
        known = self._known.get(_key(sources))
        if known is not None:
            return known[1]
        result = self._compute(*sources)
        self.store(*sources, result=result)
        return result

    def store(self, *sources: *Sources, result: Result) -> None:
        """Cache a result that the caller has derived from an earlier one."""
        known = self._known
        known[_key(sources)] = (sources, result)
        if len(known) > self._kept:
            del known[next(iter(known))]


def _key(sources: tuple[object, ...]) -> object:
    return id(sources[0]) if len(sources) == 1 else tuple(map(id, sources))
