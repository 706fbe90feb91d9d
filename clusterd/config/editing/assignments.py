"""Turn `KEY=VALUE` arguments into configuration edits, using the schema."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.edits import add, drop, put
from clusterd.config.editing.merging import tree_of
from clusterd.config.emitter import Block, Flow, Items, Tree, quoted
from clusterd.config.field import Field, Kind, Shape

_BARE = re.compile(r"[+-]?[A-Za-z0-9_.]+")
_NAMES = frozenset({Kind.TEXT, Kind.NODE, Kind.RESOURCE, Kind.NAME, Kind.AGENT})
_LISTS = frozenset({Kind.RESOURCES, Kind.NAMES})
_WORDS = frozenset({Kind.FLAG, Kind.INTEGER, Kind.DURATION, Kind.SCORE, Kind.WORD})


@dataclass(frozen=True, slots=True)
class Put:
    """Set a value."""

    path: Path
    tree: Tree


@dataclass(frozen=True, slots=True)
class Add:
    """Add an item to a list."""

    path: Path
    tree: Tree


@dataclass(frozen=True, slots=True)
class Drop:
    """Remove a value if it exists."""

    path: Path


Edit: TypeAlias = Put | Add | Drop


def apply_edits(text: str, edits: Iterable[Edit]) -> str:
    """Return `text` after all edits. Raises EditError."""
    for each in edits:
        match each:
            case Put(path=path, tree=tree):
                text = put(text, path, tree)
            case Add(path=path, tree=tree):
                text = add(text, path, tree)
            case Drop(path=path):
                if YamlDocument.of(text).find(path) is not None:
                    text = drop(text, path)
    return text


def field_value(field: Field | None, value: str) -> Tree:
    """Convert a command-line value to the YAML for `field`.

    Mappings and lists are parsed as one-line YAML. For an unknown field (None) the
    value is kept, and the loader reports the error later. Raises EditError.
    """
    kind = field.kind if field is not None else Kind.WORD
    if kind in _NAMES:
        return quoted(value)
    if kind in _LISTS and not value.startswith("["):
        return Items(tuple(quoted(each) for each in value.split(",")))
    if kind in _WORDS:
        return value if _BARE.fullmatch(value) else quoted(value)
    return value_of(value)


def value_of(text: str) -> Tree:
    """Parse one line of YAML into an emitter tree. Raises EditError."""
    document = YamlDocument.of(text)
    return tree_of(document, document.root) if document.root is not None else Block(())


def field_of(shape: Shape, key: str) -> Field | None:
    """Return the field of that key, or None."""
    return next((each for each in shape.fields if each.key == key), None)


def field_edits(shape: Shape, path: Path, pairs: Mapping[str, str]) -> Iterator[Edit]:
    """Yield edits that set schema fields at `path`; an empty value removes one."""
    for key, value in pairs.items():
        if value:
            yield Put((*path, key), field_value(field_of(shape, key), value))
        else:
            yield Drop((*path, key))


def text_edits(path: Path, pairs: Mapping[str, str]) -> Iterator[Edit]:
    """Yield edits that set strings such as parameters; an empty value removes one."""
    for key, value in pairs.items():
        yield Put((*path, key), quoted(value)) if value else Drop((*path, key))


def table(shape: Shape, pairs: Mapping[str, str], *, is_short: bool = False) -> Tree:
    """Return a new mapping of these fields; in flow style if `is_short`."""
    given = [(key, value) for key, value in pairs.items() if value]
    trees = [(key, field_value(field_of(shape, key), value)) for key, value in given]
    texts_only = tuple((key, tree) for key, tree in trees if isinstance(tree, str))
    is_flat = is_short and len(texts_only) == len(trees)
    return Flow(texts_only) if is_flat else Block(tuple(trees))
