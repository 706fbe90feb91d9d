"""Attributes of many things with the same names, in little memory."""

from collections.abc import Iterator, Mapping
from typing import TypeVar, overload

T = TypeVar("T")


class PackedMapping(Mapping[str, str]):
    """A mapping whose names are shared with others like it: only the texts are its own.

    A node of a large cluster remembers thousands of operations with the same dozen
    attributes; a dict for each takes four times as much.
    """

    __slots__ = ("_indexes", "_values")

    def __init__(self, places: dict[str, int], texts: tuple[str, ...]) -> None:
        """Take the place of each name in `texts`; `places` is kept, not copied."""
        self._indexes = places
        self._values = texts

    def __getitem__(self, name: str) -> str:
        """Return the text of a name. Raises KeyError."""
        return self._values[self._indexes[name]]

    @overload
    def get(self, key: str, /) -> str | None: ...

    @overload
    def get(self, key: str, /, default: str | T) -> str | T: ...

    def get(self, key: str, /, default: object = None) -> object:
        """Return the text of a name, `default` without it."""
        place = self._indexes.get(key)
        return default if place is None else self._values[place]

    def __iter__(self) -> Iterator[str]:
        """Go through the names as they were written."""
        return iter(self._indexes)

    def __len__(self) -> int:
        """Count the attributes."""
        return len(self._values)

    def __repr__(self) -> str:
        """Show it as the dict it stands for."""
        return repr(dict(self))
