"""Set, append or remove one value in YAML text without touching other lines.

Every result is parsed again and compared with the expected data, so unusual YAML causes
an EditError instead of a corrupted file.
"""

from collections.abc import Callable

from clusterd.config.editing.document import (
    EditError,
    Entry,
    Form,
    Node,
    Path,
    Plain,
    YamlDocument,
)
from clusterd.config.editing.layout import (
    column_of,
    end_of_entry,
    extent,
    insert_lines,
    is_spaced,
    start_of_entry,
)
from clusterd.config.emitter import Block, Items, Tree, entry_lines, inline, item_lines

_KEEP_WHEN_EMPTY = "nodes"
"""An entry in this section stays when its last key is removed."""


def put(text: str, path: Path, tree: Tree) -> str:
    """Return `text` with the value at `path` set. Raises EditError."""
    document = YamlDocument.of(text)
    depth = _existing_depth(document, path)
    for key in reversed(path[depth + 1 :]):
        tree = Block(((str(key), tree),))
    target = path[: depth + 1]
    container = document.find(target[:-1])
    found = container.entry(target[-1]) if container is not None else None
    if container is None or found is None:
        changed = _insert(document, container, str(target[-1]), tree)
    else:
        changed = _replace(document, container, found, tree)
    return _verify(changed, document, target, lambda _: plain_of(tree))


def add(text: str, path: Path, tree: Tree) -> str:
    """Return `text` with an item appended to the list at `path`. Raises EditError."""
    document = YamlDocument.of(text)
    listing = document.find(path)
    if listing is None or listing.is_empty:
        return put(text, path, Items((tree,)))
    if listing.form is not Form.SEQUENCE:
        raise EditError(f"`{path_text(path)}` is not a list")
    changed = _insert(document, listing, None, tree)

    def longer(old: Plain) -> Plain:
        return [*old, plain_of(tree)] if isinstance(old, list) else None

    return _verify(changed, document, path, longer)


def drop(text: str, path: Path) -> str:
    """Remove the value at `path`, its leading comment and any emptied parents.

    The last section is emptied instead of removed. Raises KeyError if the value does
    not exist, or EditError.
    """
    document = YamlDocument.of(text)
    container = document.find(path[:-1])
    found = container.entry(path[-1]) if container is not None else None
    if found is None or container is None:
        raise KeyError(path_text(path))
    is_free = len(path) == 3 and path[0] == _KEEP_WHEN_EMPTY
    if len(container.entries) == 1 and len(path) > 1 and not is_free:
        return drop(text, path[:-1])
    if len(container.entries) == 1 and len(path) == 1:
        # The loader rejects a text without any section.
        return put(text, path, "[]" if found.value.form is Form.SEQUENCE else "{}")
    begin, end = extent(document, container, found)
    changed = document.text[:begin] + document.text[end:]
    return _verify(changed, document, path, lambda _: None)


def plain_of(tree: Tree) -> Plain:
    """Convert an emitter tree to plain data."""
    return YamlDocument.of(inline(tree)).plain()


def path_text(path: Path) -> str:
    """Format a path as `resources.vip.params`."""
    return ".".join(str(each) for each in path)


def _existing_depth(document: YamlDocument, path: Path) -> int:
    """Return how many leading keys of `path` exist, excluding the last key."""
    node = document.root
    for depth, key in enumerate(path[:-1]):
        found = node.entry(key) if node is not None else None
        if found is None or found.value.is_empty:
            return depth
        node = found.value
        if node.form is Form.ALIAS:
            raise EditError(
                f"`{path_text(path[: depth + 1])}` is a YAML alias and cannot be"
                " edited automatically; edit the file by hand"
            )
    return len(path) - 1


def _insert(
    document: YamlDocument, container: Node | None, key: str | None, tree: Tree
) -> str:
    """Append an entry to a mapping, or to a list if `key` is None."""
    text = document.text
    if container is None:
        assert key is not None, "a document is a mapping"
        head = text.rstrip() + "\n\n" if text.strip() else text
        return head + "\n".join(entry_lines(key, tree, "")) + "\n"
    if container.form in (Form.SCALAR, Form.ALIAS):
        raise EditError(f"`{container.text}` is not a mapping")
    if not container.is_block:
        flow = inline(tree) if key is None else inline(Block(((key, tree),)))[1:-1]
        at = container.end - 1
        if container.entries:
            at, flow = container.entries[-1].value.end, f", {flow}"
        return text[:at] + flow + text[at:]
    indent = " " * column_of(document, container, container.entries[0])
    lines = item_lines(tree, indent) if key is None else entry_lines(key, tree, indent)
    at = end_of_entry(document, container, container.entries[-1])
    return insert_lines(text, at, lines, is_apart=is_spaced(document, container))


def _replace(document: YamlDocument, container: Node, entry: Entry, tree: Tree) -> str:
    text, value = document.text, entry.value
    if not value.is_block and (isinstance(tree, str) or not container.is_block):
        gap = " " if text[value.begin - 1 : value.begin] == ":" else ""
        return text[: value.begin] + gap + inline(tree) + text[value.end :]
    column = column_of(document, container, entry)
    indent = " " * column
    if container.form is Form.SEQUENCE:
        lines = item_lines(tree, indent)
    else:
        lines = entry_lines(entry.key, tree, indent)
    begin = start_of_entry(document, container, entry)
    return text[:begin] + "\n".join(lines)[column:] + text[value.end :]


def _verify(
    changed: str, document: YamlDocument, path: Path, expected: Callable[[Plain], Plain]
) -> str:
    """Return the edited text if it parses to the expected data. Raises EditError."""
    before, after = document.plain(), YamlDocument.of(changed).plain()
    if _without_empty(after) != _without_empty(_with(before, path, expected)):
        raise EditError(
            f"`{path_text(path)}` cannot be edited automatically; edit the file by hand"
        )
    return changed


def _with(data: Plain, path: Path, expected: Callable[[Plain], Plain]) -> Plain:
    """Return `data` with another value at `path`."""
    if not path:
        return expected(data)
    key, rest = path[0], path[1:]
    if isinstance(data, list):
        return [
            _with(each, rest, expected) if place == key else each
            for place, each in enumerate(data)
        ]
    known = data if isinstance(data, dict) else {}
    return {**known, str(key): _with(known.get(str(key)), rest, expected)}


def _without_empty(data: Plain) -> Plain:
    """Return `data` without nulls and empty collections."""
    if isinstance(data, dict):
        pairs = ((key, _without_empty(value)) for key, value in data.items())
        return {key: value for key, value in pairs if value is not None} or None
    if isinstance(data, list):
        return [
            found for each in data if (found := _without_empty(each)) is not None
        ] or None
    return data
