"""A small YAML emitter: block style, with flow style for short mappings."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import TypeAlias

FLOW_COLUMNS = 76
"""A flow mapping that would be longer is written as a block."""

_PLAIN = re.compile(r"[A-Za-z0-9_/.][A-Za-z0-9_/.:@%+=-]*( [A-Za-z0-9_/.:@%+=-]+)*")

_DATE = re.compile(r"[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}")
"""YAML parsers read a scalar with this prefix as a timestamp."""

_SPECIAL = frozenset(
    {"", "~", "null", "true", "false", "yes", "no", "on", "off", "y", "n", "<<", "="}
)
"""Scalars that YAML parsers do not read as strings."""


@dataclass(frozen=True, slots=True)
class Block:
    """A mapping, one key per line."""

    entries: tuple[tuple[str, "Tree"], ...]


@dataclass(frozen=True, slots=True)
class Flow:
    """A mapping of already quoted scalars, on one line if it fits."""

    entries: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class Items:
    """A sequence, one item per line."""

    items: tuple["Tree", ...]


Tree: TypeAlias = str | Block | Flow | Items
"""A `str` is a scalar that is already quoted where necessary."""


def emit(tree: Block) -> str:
    """Return the YAML text of `tree`, sections separated by blank lines."""
    sections = [
        "\n".join(entry_lines(key, value, "")) + "\n" for key, value in tree.entries
    ]
    return "\n".join(sections)


def inline(tree: Tree) -> str:
    """Return `tree` in flow style on one line."""
    match tree:
        case str():
            return tree
        case Items(items=items):
            return "[" + ", ".join(inline(each) for each in items) + "]"
        case Block(entries=pairs) | Flow(entries=pairs):
            listed = (f"{quoted(key)}: {inline(value)}" for key, value in pairs)
            return "{" + ", ".join(listed) + "}"


def quoted(text: str) -> str:
    """Return `text` as a scalar that reads back as exactly this text."""
    if is_plain(text):
        return text
    return '"' + "".join(_escaped(char) for char in text) + '"'


def is_plain(text: str) -> bool:
    """Return whether `text` can be written without quotes."""
    return (
        text.lower() not in _SPECIAL
        and _PLAIN.fullmatch(text) is not None
        and _DATE.match(text) is None
        and ": " not in text
        and not text.endswith(":")
        and text not in ("...", "---")
    )


def _escaped(char: str) -> str:
    if char in '"\\':
        return "\\" + char
    number = ord(char)
    if char.isprintable() and number != 0xFEFF:
        return char
    if number < 0x100:
        return f"\\x{number:02x}"
    return f"\\u{number:04x}" if number < 0x10000 else f"\\U{number:08x}"


def entry_lines(key: str, value: Tree, indent: str) -> Iterator[str]:
    """Yield the lines of one key of a block, without line ends."""
    head = f"{indent}{quoted(key)}:"
    match value:
        case str():
            yield f"{head} {value}"
        case Flow(entries=entries):
            line = f"{head} {inline(value)}"
            if len(line) <= FLOW_COLUMNS or not entries:
                yield line
            else:
                yield head
                yield from _lines(Block(entries), indent + "  ")
        case Block(entries=()):
            yield f"{head} {{}}"
        case Items(items=()):
            yield f"{head} []"
        case Block() | Items():
            yield head
            yield from _lines(value, indent + "  ")


def _lines(tree: Block | Items, indent: str) -> Iterator[str]:
    match tree:
        case Block(entries=entries):
            for key, value in entries:
                yield from entry_lines(key, value, indent)
        case Items(items=items):
            for item in items:
                yield from item_lines(item, indent)


def item_lines(item: Tree, indent: str) -> Iterator[str]:
    """Yield the lines of one item of a block, without line ends."""
    match item:
        case str():
            yield f"{indent}- {item}"
        case Flow() if len(inline(item)) <= FLOW_COLUMNS - len(indent):
            yield f"{indent}- {inline(item)}"
        case Flow(entries=entries):
            yield from _dashed(Block(entries), indent)
        case Block() | Items():
            yield from _dashed(item, indent)


def _dashed(tree: Block | Items, indent: str) -> Iterator[str]:
    """Put `- ` before the first line of a block."""
    for number, line in enumerate(_lines(tree, indent + "  ")):
        yield f"{indent}- {line[len(indent) + 2 :]}" if number == 0 else line


def flow_of(values: Mapping[str, str | None]) -> Flow:
    """Return a flow mapping of the strings that are not None."""
    return Flow(tuple((k, quoted(v)) for k, v in values.items() if v is not None))
