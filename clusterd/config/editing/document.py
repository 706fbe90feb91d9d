"""Parse YAML into a tree with exact character offsets, for in-place editing."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, TypeAlias

import yaml

from clusterd.config.yaml_parser import PARSER_ERRORS, parse_events
from clusterd.config.yaml_tree import EXPANDED_DEPTH_MAX, NULLS

Path: TypeAlias = tuple[str | int, ...]
"""Keys and list indexes from the root to a value."""

Plain: TypeAlias = dict[str, "Plain"] | list["Plain"] | str | None
"""Data without formatting: every scalar is a string, and empty values are None."""


class EditError(Exception):
    """The text is not valid YAML, or cannot be edited automatically."""


class Form(Enum):
    """The type of a YAML node."""

    SCALAR = auto()
    MAPPING = auto()
    SEQUENCE = auto()
    ALIAS = auto()
    """A reference to an anchor."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Node:
    """A value and its offsets, `begin` to `end` (exclusive), including any anchor."""

    form: Form
    begin: int
    end: int
    text: str = ""
    """The value of a scalar."""
    entries: tuple["Entry", ...] = ()
    is_block: bool = False
    """Whether a mapping or list is in block style."""
    is_null: bool = False

    @property
    def is_empty(self) -> bool:
        """Return whether it is null or an empty mapping or list."""
        is_scalar = self.form in (Form.SCALAR, Form.ALIAS)
        return self.is_null if is_scalar else not self.entries

    def entry(self, key: str | int) -> "Entry | None":
        """Return the entry with that key or index, or None."""
        if self.form is Form.SEQUENCE:
            is_there = isinstance(key, int) and 0 <= key < len(self.entries)
            return self.entries[int(key)] if is_there else None
        return next((each for each in self.entries if each.key == key), None)

    def plain(self) -> Plain:
        """Return the value as plain data."""
        if self.is_empty:
            return None
        match self.form:
            case Form.MAPPING:
                return {each.key: each.value.plain() for each in self.entries}
            case Form.SEQUENCE:
                return [each.value.plain() for each in self.entries]
            case Form.SCALAR | Form.ALIAS:
                return self.text


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Entry:
    """An entry of a mapping or list; `begin` is the offset of its key or value."""

    begin: int
    value: Node
    key: str = ""


@dataclass(frozen=True, slots=True)
class YamlDocument:
    """A YAML text and its root node, which is None if the text is empty."""

    text: str
    root: Node | None

    @classmethod
    def of(cls, text: str) -> "YamlDocument":
        """Parse a text. Raises EditError if it is not valid YAML."""
        text = text.removeprefix("\ufeff")
        try:
            return cls(text, parse_events(text, _Composer(text).document))
        except PARSER_ERRORS as error:
            raise EditError(f"invalid YAML: {error}") from None

    def plain(self) -> Plain:
        """Return the whole document as plain data."""
        return self.root.plain() if self.root is not None else None

    def find(self, path: Path) -> Node | None:
        """Return the value at `path`, or None."""
        node = self.root
        for key in path:
            found = node.entry(key) if node is not None else None
            if found is None:
                return None
            node = found.value
        return node

    def line_start(self, index: int) -> int:
        """Return where the line of `index` begins."""
        return self.text.rfind("\n", 0, index) + 1

    def next_line(self, index: int) -> int:
        """Return where the line after that of `index` begins, or the end."""
        found = self.text.find("\n", index)
        return len(self.text) if found < 0 else found + 1

    def is_blank(self, begin: int, end: int) -> bool:
        """Return whether the range contains only whitespace."""
        return not self.text[begin:end].strip()

    def has_gap(self, begin: int, end: int) -> bool:
        """Return whether the range contains a blank line."""
        return re.search(r"\n[ \t\r]*\n", self.text[begin:end]) is not None


class _Composer:
    """Builds nodes from the events of the parser."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._anchors: set[str] = set()
        self._depth = 0
        # Events of both parsers have the same attributes, but no common type.
        self._events: Iterator[Any] = iter(())

    def document(self, stream: Iterator[Any]) -> Node | None:
        """Return the root of the only document; None if there is none."""
        self._events, self._anchors, self._depth = stream, set(), 0
        next(self._events)
        if isinstance(next(self._events), yaml.StreamEndEvent):
            return None
        root = self._node(next(self._events))
        next(self._events)
        if not isinstance(next(self._events), yaml.StreamEndEvent):
            raise EditError(
                "the file contains a second YAML document; use one per file"
            )
        return None if root.is_null else root

    def _node(self, event: Any) -> Node:
        begin, end = event.start_mark.index, event.end_mark.index
        if isinstance(event, yaml.AliasEvent):
            name = f"*{event.anchor}"
            if event.anchor not in self._anchors:
                raise EditError(f"alias `{name}` refers to an undefined anchor")
            return Node(form=Form.ALIAS, begin=begin, end=end, text=name)
        if event.anchor is not None:
            self._anchors.add(event.anchor)
        if isinstance(event, yaml.ScalarEvent):
            return Node(
                form=Form.SCALAR,
                begin=begin,
                end=self._trimmed(begin, end),
                text=event.value,
                is_null=not event.style and event.value in NULLS,
            )
        is_mapping = isinstance(event, yaml.MappingStartEvent)
        entries, last = self._entries(is_mapping=is_mapping)
        is_block = not event.flow_style
        return Node(
            form=Form.MAPPING if is_mapping else Form.SEQUENCE,
            begin=begin,
            end=entries[-1].value.end if is_block else last,
            entries=entries,
            is_block=is_block,
        )

    def _entries(self, *, is_mapping: bool) -> tuple[tuple[Entry, ...], int]:
        """Return the entries and the offset at which the collection ends."""
        self._depth += 1
        if self._depth > EXPANDED_DEPTH_MAX:
            raise EditError("YAML values are nested too deeply")
        found: list[Entry] = []
        event: Any = next(self._events)
        while not isinstance(event, yaml.CollectionEndEvent):
            first = self._node(event)
            value = self._node(next(self._events)) if is_mapping else first
            key = first.text if is_mapping else ""
            found.append(Entry(begin=first.begin, value=value, key=key))
            event = next(self._events)
        self._depth -= 1
        if is_mapping and len({each.key for each in found}) < len(found):
            ((key, _),) = Counter(each.key for each in found).most_common(1)
            raise EditError(f"duplicate key `{key}`")
        closed: Any = event
        return tuple(found), int(closed.end_mark.index)

    def _trimmed(self, begin: int, end: int) -> int:
        """Return the end offset without a block scalar's trailing whitespace."""
        return begin + len(self._text[begin:end].rstrip())
