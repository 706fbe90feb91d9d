"""Replace `${name}` with the variable's value throughout one YAML configuration file.

Both keys and values are substituted.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.config.diagnostic import Code, Span
from clusterd.config.emitter import quoted
from clusterd.config.field import Kind
from clusterd.config.includes import DIRECTIVES
from clusterd.config.includes.source import REFERENCE, Source
from clusterd.config.includes.tree import (
    Entry,
    Listing,
    Origin,
    Table,
    Text,
    Value,
    is_empty,
)
from clusterd.config.report import Path, Report, split_lines, suggestion
from clusterd.config.yaml_tree import (
    NULLS,
    MappingNode,
    Node,
    Scalar,
    SequenceNode,
    kind_of,
    read,
)

CHARACTERS_MAX = 2 << 20
"""Characters of all files, counted at every inclusion, and of all inserted values."""

_BARE = re.compile(r"[+-]?[A-Za-z0-9_][A-Za-z0-9_.]*")


class LimitError(Exception):
    """Expansion was aborted; the reason is in the report of a file."""


@dataclass(frozen=True, slots=True)
class Declared:
    """A variable as declared under `variables`."""

    source: Source
    node: Node


Variables: TypeAlias = Mapping[str, str | Declared]


@dataclass(slots=True)
class Usage:
    """Totals over all files of one expansion."""

    characters: int = 0
    names: set[str] = field(default_factory=set)
    """The variables that are declared or referred to."""

    def charge(self, characters: int, report: Report, at: Span) -> None:
        """Count characters against the limit. Raises LimitError."""
        self.characters += characters
        if self.characters > CHARACTERS_MAX:
            message = (
                "expanding the includes and variables produces more than"
                f" {CHARACTERS_MAX} characters"
            )
            report.error(Code.TOO_LARGE, message, at)
            raise LimitError


class Substitution:
    """Builds the tree of one inclusion of a file, with the variables in effect."""

    def __init__(self, source: Source, variables: Variables, usage: Usage) -> None:
        self._source = source
        self._variables = variables
        self._usage = usage
        self._built: dict[int, Value] = {}
        self._commented: set[int] = set()
        self._used: dict[str, str] = {}
        self._list_items: list[Entry] = []

    def root_table(self, root: MappingNode) -> Table:
        """Return the file's sections. Comments above a directive move to the next."""
        table = Table(self._origin(root.span))
        carried: tuple[str, ...] = ()
        for key, node in root.entries:
            if key.text in DIRECTIVES:
                carried += (*filter(None, self._source.comments_above(key.span.line)),)
            elif entry := self._add_entry(table, key, node, ()):
                gap = () if "" in entry.above else ("",)
                entry.above, carried = (*gap, *carried, *entry.above), ()
        used = frozenset(self._used.items())
        for item in self._list_items:
            item.variables = used
        return table

    def text(self, scalar: Scalar) -> str:
        """Return the text of a scalar with its references replaced."""
        text = scalar.text
        if "$" not in text:
            return text
        if scalar.is_plain:
            # As in YAML, an unquoted `a ${empty}` does not end in a space.
            text = REFERENCE.sub(
                lambda found: found[0] if self._lookup(found, scalar) else "", text
            ).strip(" ")
        return REFERENCE.sub(lambda found: self._insert(found, scalar), text)

    def _insert(self, found: re.Match[str], scalar: Scalar) -> str:
        value = self._lookup(found, scalar)
        self._used[found[1] + found[2]] = value
        self._usage.charge(len(value), self._source.report, scalar.span)
        return value

    def _lookup(self, found: re.Match[str], scalar: Scalar) -> str:
        escape, name = found.groups()
        if escape:
            return f"${{{name}}}"
        self._usage.names.add(name)
        value = self._variables.get(name)
        if isinstance(value, str):
            return value
        if value is None:
            self._report_undefined(name, scalar.span)
        elif isinstance(value.node, Scalar):
            return REFERENCE.sub(r"$\1{\2}", value.node.text)
        else:
            message = f"variable `{name}` must be a string, not {kind_of(value.node)}"
            hint = "write the value as one string, in quotes"
            value.source.report.error(Code.VARIABLE, message, value.node.span, hint)
        return f"${{{name}}}"

    def _report_undefined(self, name: str, at: Span) -> None:
        report = self._source.report
        near = None if report.is_full else suggestion(name, self._variables)
        fix = near or "define it under `variables` in this file or one that includes it"
        hint = f"{fix} (for the literal text, write `$${{{name}}}`)"
        report.error(Code.VARIABLE, f"variable `${{{name}}}` is not defined", at, hint)

    def _add_entry(
        self, table: Table, key: Scalar, node: Node, path: Path
    ) -> Entry | None:
        name = self.text(key)
        if name in table.entries:
            first = table.entries[name].origin.span.line
            message = f"duplicate key `{name}`; first used at line {first}"
            hint = "remove one of them"
            self._source.report.error(Code.DUPLICATE_KEY, message, key.span, hint)
            return None
        table.entries[name] = self._entry(key.span, node, (*path, name))
        return table.entries[name]

    def _entry(self, at: Span, node: Node, path: Path) -> Entry:
        above: tuple[str, ...] = ()
        beside = ""
        if at.line not in self._commented:  # The outermost entry of a line has them.
            self._commented.add(at.line)
            above = self._source.comments_above(at.line)
            beside = self._source.comment_beside(at.line)
        is_alias = id(node) in self._built
        if not is_alias:
            self._built[id(node)] = self._value(node, path)
        return Entry(self._origin(at), self._built[id(node)], above, beside, is_alias)

    def _value(self, node: Node, path: Path) -> Value:
        origin = self._origin(node.span)
        if isinstance(node, Scalar):
            return self._scalar(node, path)
        made: Table | Listing
        if isinstance(node, MappingNode):
            made = Table(origin)
            for key, value in node.entries:
                self._add_entry(made, key, value, path)
            entries = [*made.entries.values()]
        else:
            entries = [*self._items(node, path)]
            made = Listing(origin, entries)
            self._list_items += entries
        made.is_inline = node.is_flow and all(
            each.is_alias
            or (each.fits_inline and each.origin.span.line == node.span.line)
            for each in entries
        )
        return made

    def _items(self, node: SequenceNode, path: Path) -> Iterator[Entry]:
        for item in node.items:
            entry = self._entry(item.span, item, path)
            is_text = isinstance(item, Scalar) and _has_reference(item)
            if not (is_text and node.is_flow):
                yield entry
            elif isinstance(entry.value, Listing):
                yield from entry.value.items  # `[a, ${others}]`
            elif not is_empty(entry.value):
                yield entry

    def _scalar(self, node: Scalar, path: Path) -> Value:
        origin = self._origin(node.span)
        if node.is_null:
            return Text(origin, "")
        text = self.text(node)
        if _has_reference(node) and _takes_collection(path):
            return _collection(text, origin)
        return Text(origin, _spelling(text, is_plain=node.is_plain))

    def _origin(self, span: Span) -> Origin:
        return Origin(self._source.name, span)


def _has_reference(scalar: Scalar) -> bool:
    return scalar.is_plain and REFERENCE.search(scalar.text) is not None


def _spelling(text: str, *, is_plain: bool) -> str:
    """Quote `text` if it was quoted or needs it; `true` or `-5` stays unquoted."""
    if is_plain and text not in NULLS and _BARE.fullmatch(text):
        return text
    spelled = quoted(text)
    return spelled if is_plain or spelled != text else f'"{text}"'


_TEXT_OR_COLLECTION = (Kind.TEXT_LIST, Kind.SHORT_TABLE, Kind.SHORT_TABLES)
_FREE_TEXT_SHAPES = ("route", "raw-lines")
"""Their texts may contain commas and brackets, so a variable is always one text."""


def _takes_collection(path: Path, within: str = "") -> bool:
    """Return whether the schema has a list or mapping at `path` (without indexes)."""
    from clusterd.config.schema import ROOT, SHAPES  # noqa: PLC0415  # Loads the model.

    if not path:
        return True
    shape = SHAPES[within] if within else ROOT
    if path[0] not in shape.allowed:
        return False
    found, rest = shape.field(path[0]), path[1:]
    if not rest and found.kind in _TEXT_OR_COLLECTION:
        return shape.name not in _FREE_TEXT_SHAPES
    if found.shape:
        is_named = found.kind in (Kind.TABLES, Kind.OPERATIONS)
        return _takes_collection(rest[1:] if is_named else rest, found.shape)
    lists = (Kind.RESOURCES, Kind.NAMES, Kind.NAME_LISTS)
    return found.kind in lists or (found.kind is Kind.TEXTS and not rest)


def _collection(text: str, origin: Origin) -> Value:
    """Read a value that stands for a list, a mapping or several list items.

    Text is never valid in these places, apart from a single name or address, so
    `members: ${all}` is unambiguous. Anything else is left to the loader.
    """
    if not text:
        return Text(origin, "")
    written = text if text.startswith(("[", "{")) else f"[{text}]"
    report = Report("", split_lines(written))
    node = read(written, report)
    is_name = isinstance(node, SequenceNode) and written != text and "," not in text
    has_alias = "&" in text and "*" in text
    if node is None or report.has_errors or is_name or has_alias:
        return Text(origin, _spelling(text, is_plain=True))
    return _literal(node, origin)


def _literal(node: Node, origin: Origin) -> Value:
    if isinstance(node, Scalar):
        spelling = _spelling(node.text, is_plain=node.is_plain)
        return Text(origin, "" if node.is_null else spelling)
    if isinstance(node, SequenceNode):
        items = [Entry(origin, _literal(each, origin)) for each in node.items]
        return Listing(origin, items, is_inline=True)
    entries = {k.text: Entry(origin, _literal(v, origin)) for k, v in node.entries}
    return Table(origin, entries, is_inline=True)
