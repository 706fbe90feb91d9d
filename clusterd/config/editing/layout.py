"""Compute text offsets and indentation of YAML entries for in-place edits."""

from collections.abc import Iterable
from itertools import pairwise

from clusterd.config.editing.document import Entry, Form, Node, YamlDocument


def insert_lines(text: str, at: int, lines: Iterable[str], *, is_apart: bool) -> str:
    """Insert lines at offset `at`, after a blank line if `is_apart`."""
    head, tail = text[:at], text[at:]
    if head and not head.endswith("\n"):
        head += "\n"
    gap = "\n" if is_apart else ""
    return head + gap + "".join(f"{line}\n" for line in lines) + tail


def is_spaced(document: YamlDocument, container: Node) -> bool:
    """Return whether the container's entries are separated by blank lines."""
    return container is document.root or any(
        document.has_gap(one.value.end, other.begin)
        for one, other in pairwise(container.entries)
    )


def start_of_entry(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return the offset of an entry's key, or of a list item's dash."""
    if container.form is Form.SEQUENCE:
        return document.text.rfind("-", 0, entry.begin)
    return entry.begin


def column_of(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return the indentation of an entry's key or dash."""
    begin = start_of_entry(document, container, entry)
    return begin - document.line_start(begin)


def end_of_entry(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return the offset of the line after an entry and its trailing comments."""
    column = column_of(document, container, entry)
    at = document.next_line(entry.value.end)
    while at < len(document.text):
        line = document.text[at : document.next_line(at)]
        deep = len(line) - len(line.lstrip(" "))
        if not line.lstrip().startswith("#") or deep <= column:
            break
        at = document.next_line(at)
    return at


def extent(document: YamlDocument, container: Node, entry: Entry) -> tuple[int, int]:
    """Return the start and end offsets of an entry, including its comments."""
    if not container.is_block:
        return _extent_in_flow(container, entry)
    begin = start_of_entry(document, container, entry)
    start, column = document.line_start(begin), column_of(document, container, entry)
    is_first = entry is container.entries[0]
    if not document.is_blank(start, begin):  # The first key after an item's dash.
        return begin, container.entries[1].begin
    begin = _with_comment(document, start, column)
    end = end_of_entry(document, container, entry)
    if end == len(document.text):
        return len(document.text[:begin].rstrip()) + 1 if begin else 0, end
    return begin, _with_gap(document, begin, end, is_first=is_first)


def _extent_in_flow(container: Node, entry: Entry) -> tuple[int, int]:
    entries = container.entries
    place = entries.index(entry)
    if len(entries) == 1:
        return entry.begin, entry.value.end
    if place + 1 < len(entries):
        return entry.begin, entries[place + 1].begin
    return entries[place - 1].value.end, entry.value.end


def _with_comment(document: YamlDocument, begin: int, column: int) -> int:
    """Return the offset of the comment directly above a line."""
    while begin:
        above = document.line_start(begin - 1)
        if not document.text[above:begin].startswith(" " * column + "#"):
            break
        begin = above
    return begin


def _with_gap(document: YamlDocument, begin: int, end: int, *, is_first: bool) -> int:
    """Extend `end` so that a removal does not leave two adjacent blank lines."""
    above = document.line_start(begin - 1) if begin else 0
    if not is_first and not document.is_blank(above, begin):
        return end
    following = document.next_line(end)
    return following if document.is_blank(end, following) else end
