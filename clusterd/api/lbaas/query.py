"""Filter, sort and page a list of documents by Octavia's query parameters.

Clients trust `?name=` when they delete by name, so an unknown parameter is an error.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal, TypeAlias

from clusterd.api.errors import usage_error
from clusterd.api.lbaas import fields
from clusterd.api.lbaas.fields import Attributes
from clusterd.config.values import InvalidValueError

PAGE_MAX = 1000
PARAMETERS_MAX = 100
"""Each item of a comma-separated list counts: it costs a pass over the documents."""
SORT_KEYS_MAX = 8

_ALIASES = {
    "loadbalancer_id": "loadbalancers",
    "load_balancer_id": "loadbalancers",
    "listener_id": "listeners",
    "pool_id": "pools",
    "health_monitor_id": "healthmonitor_id",
}
"""Filters that stand for another key, unless the documents have one of that name."""
_TAG_TESTS = {
    "tags": (all, True),
    "tags-any": (any, True),
    "not-tags": (all, False),
    "not-tags-any": (any, False),
}
Page: TypeAlias = dict[Literal["items", "previous", "next"], Any]


@dataclass(slots=True)
class Query:
    """The parameters of a request. A repeated filter matches any of its values."""

    keys: Collection[str]
    """The keys of the documents."""
    filters: dict[str, list[str]] = field(default_factory=dict)
    order: list[tuple[str, bool]] = field(default_factory=list)
    """Sort keys, and whether each is descending."""
    selected: list[str] = field(default_factory=list)
    limit: int = PAGE_MAX
    marker: str | None = None
    is_reversed: bool = False

    @classmethod
    def parse(cls, keys: Collection[str], parameters: Sequence[str]) -> "Query":
        """Parse `NAME=VALUE` texts. Raises RequestRefusedError."""
        if len(parameters) + sum(e.count(",") for e in parameters) > PARAMETERS_MAX:
            raise usage_error(
                f"a request can have {PARAMETERS_MAX} query parameters and list items"
            )
        given: dict[str, list[str]] = {}
        for name, _, value in (each.partition("=") for each in parameters):
            given.setdefault(name, []).append(value)
        query = cls(keys)
        query._read_order(given)
        for name, values in given.items():
            try:
                query._read(name, values)
            except InvalidValueError as error:
                raise usage_error(f"invalid `{name}`: {error.message}") from None
        return query

    def _read_order(self, given: dict[str, list[str]]) -> None:
        names, directions = (_split(given.pop(e, [])) for e in ("sort_key", "sort_dir"))
        if len(directions) > len(names):
            raise usage_error("`sort_dir` needs a `sort_key`")
        directions += [""] * (len(names) - len(directions))
        pairs = [each.partition(":")[::2] for each in _split(given.pop("sort", []))]
        if len(pairs) + len(names) > SORT_KEYS_MAX:
            raise usage_error(f"a request can have {SORT_KEYS_MAX} sort keys")
        for name, direction in (*pairs, *zip(names, directions, strict=True)):
            if direction not in ("", "asc", "desc"):
                raise usage_error("the sort direction must be `asc` or `desc`")
            self.order.append((self._known(name, "sort key"), direction == "desc"))

    def _read(self, name: str, values: list[str]) -> None:
        if name == "limit":
            self.limit = min(fields.integer(1, 2**31)(values[-1]), PAGE_MAX)
        elif name == "marker":
            self.marker = values[-1]
        elif name == "page_reverse":
            self.is_reversed = fields.flag(values[-1])
        elif name == "fields":
            self.selected = [self._known(each, "field") for each in _split(values)]
        elif name in _TAG_TESTS and "tags" in self.keys:
            self.filters[name] = _split(values)
        else:
            is_alias = name not in self.keys and _ALIASES.get(name) in self.keys
            key = self._known(_ALIASES[name] if is_alias else name, "filter")
            self.filters.setdefault(key, []).extend(values)

    def _known(self, key: str, noun: str) -> str:
        if key not in self.keys:
            raise usage_error(f"unknown {noun} {key[:60]!r}")
        return key

    def matches(self, document: Attributes, ignored: str = "") -> bool:
        """Tell whether a document passes all filters but `ignored`."""
        for key, values in self.filters.items():
            if key in _TAG_TESTS:
                combine, wanted = _TAG_TESTS[key]
                if combine(each in document["tags"] for each in values) != wanted:
                    return False
            elif key != ignored and not any(_equals(document[key], e) for e in values):
                return False
        return True

    def page(self, documents: Sequence[Attributes]) -> Page:
        """Return the matching `items`, and the markers of the adjacent pages."""
        found = [each for each in documents if self.matches(each)]
        for key, is_descending in reversed(self.order):
            found.sort(key=partial(_sort_key, key), reverse=is_descending)
        ids = [each["id"] for each in found]
        if self.marker is not None and self.marker not in ids:
            raise usage_error("`marker` is not the id of a listed object")
        if self.is_reversed:
            end = len(ids) if self.marker is None else ids.index(self.marker)
            start = max(0, end - self.limit)
        else:
            start = 0 if self.marker is None else ids.index(self.marker) + 1
            end = min(len(ids), start + self.limit)
        return {
            "items": [self.project(each) for each in found[start:end]],
            "previous": ids[start] if 0 < start < end else None,
            "next": ids[end - 1] if start < end < len(ids) else None,
        }

    def project(self, document: Attributes) -> Attributes:
        """Return the keys that `fields` selects."""
        return {key: document[key] for key in self.selected or document}


def _split(values: Sequence[str]) -> list[str]:
    return [part for each in values for part in each.split(",")]


def _equals(value: object, wanted: str) -> bool:
    if isinstance(value, list):
        return any(_equals(each, wanted) for each in value)
    if isinstance(value, dict):
        return value.get("id") == wanted
    if isinstance(value, bool):
        return wanted.lower() == str(value).lower()
    return value is not None and str(value) == wanted


def _sort_key(key: str, document: Attributes) -> tuple[int, Any]:
    value = document[key]
    if value is None:
        return 0, 0
    return (1, value) if isinstance(value, int | float) else (2, str(value))
