"""The merged YAML tree of included files; each value keeps its origin and comments."""

from dataclasses import dataclass, field, replace
from typing import TypeAlias

from clusterd.config.diagnostic import Span

_LISTS = ("constraints", "fencing-levels")
"""Sections whose lists are concatenated instead of replaced."""


@dataclass(frozen=True, slots=True)
class Origin:
    """The position of a key or value in the file that the user wrote."""

    file: str
    span: Span


@dataclass(slots=True, eq=False)
class Text:
    """A scalar; `spelling` is valid in block and flow style, and "" for null."""

    origin: Origin
    spelling: str


@dataclass(slots=True, eq=False)
class Table:
    """A mapping; `is_inline` means that it is written on one line."""

    origin: Origin
    entries: dict[str, "Entry"] = field(default_factory=dict)
    is_inline: bool = False


@dataclass(slots=True, eq=False)
class Listing:
    """A list; `is_inline` means that it is written on one line."""

    origin: Origin
    items: list["Entry"] = field(default_factory=list)
    is_inline: bool = False
    appended: set[object] = field(default_factory=set)
    """The origin and variables of each item, once lists have been concatenated."""


Value: TypeAlias = Text | Table | Listing


@dataclass(slots=True, eq=False)
class Entry:
    """An entry of a mapping or list. An alias shares `value` with its anchor."""

    origin: Origin
    value: Value
    above: tuple[str, ...] = ()
    """The comments and blank lines before it."""
    beside: str = ""
    """The comment at the end of its first line."""
    is_alias: bool = False
    variables: frozenset[tuple[str, str]] = frozenset()
    """For a list item: the values that this inclusion of its file has used."""

    @property
    def fits_inline(self) -> bool:
        """Whether it can be written in flow style without losing comments or lines."""
        is_flat = isinstance(self.value, Text) or self.value.is_inline
        return is_flat and not self.beside and not any(self.above)


def children(value: Value) -> list[Entry]:
    """Return the entries of a mapping or list; none for a scalar."""
    if isinstance(value, Text):
        return []
    return [*value.entries.values()] if isinstance(value, Table) else value.items


def is_empty(value: Value) -> bool:
    """Return whether the value is null, `{}` or `[]`."""
    if isinstance(value, Text):
        return not value.spelling
    return not (value.entries if isinstance(value, Table) else value.items)


def overlay(base: Table, over: Table, path: tuple[str, ...] = ()) -> None:
    """Merge `over` into `base`, field by field. `over` must not be used afterwards."""
    for key, entry in over.entries.items():
        known = base.entries.setdefault(key, entry)
        if known is not entry:
            _overlay_entry(known, entry, (*path, key))
        base.is_inline = base.is_inline and known.fits_inline


def _overlay_entry(known: Entry, entry: Entry, path: tuple[str, ...]) -> None:
    if any(entry.above) and entry.above != known.above:
        known.above = (*known.above, *filter(None, entry.above))
    known.beside = entry.beside or known.beside
    old, new = known.value, entry.value
    is_list = path[0] in _LISTS
    is_section = len(path) == 1 or path == ("cluster", "properties")
    if is_empty(new) and (is_section or is_list):
        return
    if is_list and isinstance(old, Listing) and isinstance(new, Listing):
        _append_items(known, old, new)
    elif isinstance(old, Table) and isinstance(new, Table) and _extends(entry, old):
        if known.is_alias:  # The anchor must not change with it.
            entries = {k: replace(v, is_alias=True) for k, v in old.entries.items()}
            known.value = old = replace(old, entries=entries)
            known.is_alias = False
        overlay(old, new, path)
    else:
        known.origin, known.value, known.is_alias = entry.origin, new, entry.is_alias


def _extends(entry: Entry, old: Table) -> bool:
    """Return whether two mappings are merged; `{}` and an alias replace the old one."""
    return not (is_empty(old) or is_empty(entry.value) or entry.is_alias)


def _append_items(known: Entry, old: Listing, new: Listing) -> None:
    """Concatenate lists. A file that is included twice contributes each item once."""
    if known.is_alias:
        known.value = old = replace(old, items=[*old.items], appended=set())
        known.is_alias = False
    if not old.appended:
        old.appended = {(each.origin, each.variables) for each in old.items}
    added = [e for e in new.items if (e.origin, e.variables) not in old.appended]
    old.appended.update((each.origin, each.variables) for each in added)
    old.items += added
    old.is_inline = old.is_inline and new.is_inline
