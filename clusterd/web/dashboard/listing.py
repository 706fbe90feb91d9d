"""Filter and page long lists, so that no page grows with the cluster."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Generic, TypeVar

T = TypeVar("T")

PAGE_SIZE = 50
_QUERY_MAX = 200


@dataclass(frozen=True, slots=True)
class Listing(Generic[T]):
    """One page of the matching items; `first` counts from 1."""

    rows: list[T]
    page: int
    pages: int
    first: int
    total: int


@dataclass(frozen=True, slots=True)
class Selection:
    """The filter `q` and the page number of a URL."""

    query: str = ""
    page: int = 1

    @classmethod
    def parse(cls, params: Mapping[str, str]) -> "Selection":
        """Read the query string; an invalid page number selects the first page."""
        page = params.get("page", "")
        number = int(page) if page.isdecimal() and len(page) < 9 else 1
        return cls(params.get("q", "").strip()[:_QUERY_MAX], max(1, number))

    def apply(self, items: Iterable[T], text: Callable[[T], str]) -> Listing[T]:
        """Return the page of the items whose `text` has every word of the filter."""
        words = self.query.casefold().split()
        found = [
            each
            for each in items
            if not words or all(map(text(each).casefold().__contains__, words))
        ]
        pages = max(1, -(-len(found) // PAGE_SIZE))
        page = min(self.page, pages)
        start = (page - 1) * PAGE_SIZE
        rows = found[start : start + PAGE_SIZE]
        return Listing(rows, page, pages, start + 1, len(found))
