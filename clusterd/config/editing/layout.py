"""Which lines belong to an entry, and where a new one goes."""

from collections.abc import Iterable
from itertools import pairwise

from clusterd.config.editing.document import Entry, Form, Node, YamlDocument


def insert_lines(text: str, at: int, lines: Iterable[str], *, is_apart: bool) -> str:
    """Return `text` with lines before the line at `at`; apart: after a blank one."""
    head, tail = text[:at], text[at:]
    if head and not head.endswith("\n"):
        head += "\n"
    gap = "\n" if is_apart else ""
    return head + gap + "".join(f"{line}\n" for line in lines) + tail


def is_spaced(document: YamlDocument, container: Node) -> bool:
    """Tell whether the author keeps the entries apart by blank lines."""
    return container is document.root or any(
        document.has_gap(one.value.end, other.begin)
        for one, other in pairwise(container.entries)
    )


def start_of_entry(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return where an entry begins: its key, or the dash before it."""
    if container.form is Form.SEQUENCE:
        return document.text.rfind("-", 0, entry.begin)
    return entry.begin


def column_of(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return how far a key, or the dash of an item, is from the left."""
    begin = start_of_entry(document, container, entry)
    return begin - document.line_start(begin)


def end_of_entry(document: YamlDocument, container: Node, entry: Entry) -> int:
    """Return the line behind an entry and the comments that belong to it."""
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
    """Return from where to where an entry goes with all that belongs to it."""
    if not container.is_block:
        return _extent_in_flow(container, entry)
    begin = start_of_entry(document, container, entry)
    start, column = document.line_start(begin), column_of(document, container, entry)
    is_first = entry is container.entries[0]
    if not document.is_blank(
        start, begin
    ):  # The first key of an item, behind its dash.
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
    """Return where the comment right above a line begins."""
    while begin:
        above = document.line_start(begin - 1)
        if not document.text[above:begin].startswith(" " * column + "#"):
            break
        begin = above
    return begin


def _with_gap(document: YamlDocument, begin: int, end: int, *, is_first: bool) -> int:
    """Return `end` so that no two blank lines meet where something was."""
    above = document.line_start(begin - 1) if begin else 0
    if not is_first and not document.is_blank(above, begin):
        return end
    following = document.next_line(end)
    return following if document.is_blank(end, following) else end
