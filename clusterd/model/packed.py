"""A compact read-only mapping for many records that have the same keys."""

from collections.abc import Iterator, Mapping
from typing import TypeVar, overload

T = TypeVar("T")


class PackedMapping(Mapping[str, str]):
    """A string mapping that shares its key table with other instances.

    A large CIB has thousands of history entries with the same dozen attributes; a dict
    for each would use four times the memory.
    """

    __slots__ = ("_indexes", "_values")

    def __init__(self, places: dict[str, int], texts: tuple[str, ...]) -> None:
        """`places` maps each key to its index in `texts`; it is shared, not copied."""
        self._indexes = places
        self._values = texts

    def __getitem__(self, name: str) -> str:
        return self._values[self._indexes[name]]

    @overload
    def get(self, key: str, /) -> str | None: ...

    @overload
    def get(self, key: str, /, default: str | T) -> str | T: ...

    def get(self, key: str, /, default: object = None) -> object:
        """Return the value of a key, or `default`."""
        place = self._indexes.get(key)
        return default if place is None else self._values[place]

    def __iter__(self) -> Iterator[str]:
        return iter(self._indexes)

    def __len__(self) -> int:
        return len(self._values)

    def __repr__(self) -> str:
        return repr(dict(self))
