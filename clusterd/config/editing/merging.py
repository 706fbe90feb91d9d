"""Three-way merge of configuration texts.

The unit of comparison is a node, resource, group, property or constraint. Changes to
different units are combined. A unit that both sides changed differently is a conflict.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.config.editing.document import Form, Node, Path, Plain, YamlDocument
from clusterd.config.editing.edits import add, drop, path_text, put
from clusterd.config.editing.layout import (
    column_of,
    end_of_entry,
    extent,
    insert_lines,
    is_spaced,
)
from clusterd.config.emitter import Block, Flow, Items, Tree, quoted

_DEEPER = (("cluster", "properties"),)
"""Mappings whose entries are separate merge units."""

_LISTS = frozenset({"constraints", "fencing-levels"})
"""Sections that hold lists; each item is a merge unit."""

Units: TypeAlias = dict[Path, Plain]


@dataclass(frozen=True, slots=True, kw_only=True)
class Merged:
    """The result of a merge; if there are conflicts, `text` is just `mine`.

    `kept` (the other side's changes) and `conflicts` are paths such as `resources.vip`.
    """

    text: str
    kept: tuple[str, ...] = ()
    conflicts: tuple[str, ...] = ()


def merge(base: str, mine: str, theirs: str) -> Merged:
    """Apply the changes from `base` to `theirs` onto `mine`. Raises EditError."""
    old, own, new = (
        merge_units(YamlDocument.of(each)) for each in (base, mine, theirs)
    )
    changed = [path for path in {**old, **new} if old.get(path) != new.get(path)]
    due = [path for path in changed if own.get(path) != new.get(path)]
    conflicts = [path for path in due if not _can_merge(path, old, own, new)]
    if conflicts:
        return Merged(text=mine, conflicts=tuple(map(path_text, conflicts)))
    text = mine
    for path in due:
        if path[0] in _LISTS:
            was, now = _items(old.get(path)), _items(new.get(path))
            text = _with_items(text, theirs, path, was, now)
        elif path in new:
            text = copy_entry(text, theirs, path)
        else:
            text = drop(text, path)
    return Merged(text=text, kept=tuple(map(path_text, changed)))


def merge_units(document: YamlDocument) -> Units:
    """Return the merge units of a document by path."""
    return dict(_units_below(document.root, ())) if document.root is not None else {}


def _units_below(node: Node, path: Path) -> Iterator[tuple[Path, Plain]]:
    if node.form is Form.MAPPING and (len(path) < 2 or path in _DEEPER):
        for each in node.entries:
            yield from _units_below(each.value, (*path, each.key))
    elif len(path) > 1 or not node.is_empty:
        yield path, node.plain() or ""


def _can_merge(path: Path, old: Units, own: Units, new: Units) -> bool:
    """Return whether their change applies: ours is unchanged, or lists combine."""
    if own.get(path) == old.get(path):
        return True
    if path[0] not in _LISTS:
        return False
    was, here, there = (_items(each.get(path)) for each in (old, own, new))
    return not any(each not in here and each not in there for each in was)


def _items(value: Plain) -> list[Plain]:
    return value if isinstance(value, list) else []


def _with_items(
    text: str, theirs: str, path: Path, was: list[Plain], now: list[Plain]
) -> str:
    """Apply their additions and removals to a list."""
    for gone in (each for each in was if each not in now):
        listing = YamlDocument.of(text).find(path)
        here = _items(listing.plain() if listing is not None else None)
        text = drop(text, (*path, here.index(gone)))
    source = YamlDocument.of(theirs)
    for place, item in enumerate(now):
        node = source.find((*path, place))
        if item not in was and node is not None:
            text = add(text, path, tree_of(source, node))
    return text


def copy_entry(text: str, source: str, path: Path) -> str:
    """Copy the entry at `path` from `source` into `text`, with its comments."""
    theirs, mine = YamlDocument.of(source), YamlDocument.of(text)
    there, here = theirs.find(path[:-1]), mine.find(path[:-1])
    entry = there.entry(path[-1]) if there is not None else None
    assert there is not None, "the path was found there"
    assert entry is not None, "the path was found there"
    if here is None or not (there.is_block and here.is_block):
        return put(text, path, tree_of(theirs, entry.value))
    begin, end = extent(theirs, there, entry)
    margin = " " * column_of(mine, here, here.entries[0])
    lines = _reindented(theirs.text[begin:end], column_of(theirs, there, entry), margin)
    known = here.entry(path[-1])
    if known is None:
        at = end_of_entry(mine, here, here.entries[-1])
        return insert_lines(mine.text, at, lines, is_apart=is_spaced(mine, here))
    begin, end = extent(mine, here, known)
    gap = "\n" if mine.has_gap(end - 2, end) else ""
    rest = mine.text[:begin] + gap + mine.text[end:]
    return insert_lines(rest, begin, lines, is_apart=False)


def _reindented(text: str, column: int, margin: str) -> list[str]:
    """Return the lines of an entry at `column`, moved to `margin`.

    A comment may be indented less than its entry, so the common margin is no guide.
    """
    old = re.compile(f"^ {{0,{column}}}")
    lines = (each if each.strip() else "" for each in text.splitlines())
    moved = (each and old.sub(margin, each) for each in lines)
    return "\n".join(moved).strip("\n").splitlines()


def tree_of(document: YamlDocument, node: Node) -> Tree:
    """Convert a node to an emitter tree; scalars keep their quoting."""
    match node.form:
        case Form.SEQUENCE:
            return Items(tuple(tree_of(document, each.value) for each in node.entries))
        case Form.MAPPING:
            pairs = [(each.key, tree_of(document, each.value)) for each in node.entries]
            texts = tuple((key, tree) for key, tree in pairs if isinstance(tree, str))
            is_flat = not node.is_block and len(texts) == len(pairs)
            return Flow(texts) if is_flat else Block(tuple(pairs))
        case Form.SCALAR | Form.ALIAS:
            written = document.text[node.begin : node.end]
            return written if "\n" not in written else quoted(node.text)
