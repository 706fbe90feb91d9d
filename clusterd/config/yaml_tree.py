"""Parse YAML into a tree of nodes with source spans.

Scalars stay strings; the schema decides how to interpret them. So `prefix: 24` and
`answer: no` reach a text field exactly as written.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NoReturn, TypeAlias

import yaml
from yaml import events

from clusterd.config.diagnostic import Code, Span
from clusterd.config.report import START, Report, split_lines
from clusterd.config.yaml_errors import report_yaml_error

SIZE_MAX = 1 << 20
"""Characters in one file. A thousand resources take about 200 000."""

DEPTH_MAX = 16
"""The schema needs six levels."""

VALUES_MAX = 200_000
"""Limit on values after alias expansion, against "billion laughs" input."""

_UNUSABLE = re.compile("[\x00\ud800-\udfff]")
"""Characters that a YAML escape can produce but the environment cannot hold."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scalar:
    """A scalar as written; `is_plain` means unquoted."""

    span: Span
    text: str
    is_plain: bool = True

    @property
    def is_null(self) -> bool:
        """Return whether the value is empty, `~` or `null`, without quotes."""
        return self.is_plain and self.text in ("", "~", "null", "Null", "NULL")


@dataclass(frozen=True, slots=True, kw_only=True)
class SequenceNode:
    """A YAML sequence."""

    span: Span
    items: tuple["Node", ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class MappingNode:
    """A YAML mapping without duplicate keys, in the order written."""

    span: Span
    entries: tuple[tuple[Scalar, "Node"], ...]


Node: TypeAlias = Scalar | SequenceNode | MappingNode


class _UnreadableError(Exception):
    """Parsing was aborted; the reason is already in the report."""


def decode(data: bytes, file: str) -> tuple[str, Report | None]:
    """Decode UTF-8, with or without a byte order mark.

    Returns the text and, if it is invalid, a report that locates the first bad byte.
    """
    try:
        return data.decode("utf-8-sig"), None
    except UnicodeDecodeError as error:
        good = data[: error.start].decode("utf-8", "replace")
        lines = split_lines(good)
        span = Span(len(lines), len(lines[-1]) + 1)
        wide = data[:2] in (b"\xff\xfe", b"\xfe\xff")
        report = Report(file, split_lines(data.decode("utf-8", "replace")))
        report.error(
            Code.ENCODING,
            f"byte 0x{data[error.start]:02x} is not valid UTF-8",
            span,
            "this looks like UTF-16; save it as UTF-8"
            if wide
            else "save the file as UTF-8",
        )
        return good, report


def read(text: str, report: Report) -> Node | None:
    """Parse `text`; report the error and return None if that fails."""
    if len(text) > SIZE_MAX:
        report.error(
            Code.TOO_LARGE,
            f"the file has {len(text)} characters; the limit is {SIZE_MAX}",
            START,
        )
        return None
    composer = _Composer(text, report)
    try:
        return composer.document()
    except _UnreadableError:
        return None
    except (yaml.YAMLError, ValueError, OverflowError) as error:
        # PyYAML raises ValueError for "\UFFFFFFFF" and some malformed directives.
        report_yaml_error(error, text, composer.last, report)
        return None


class _Composer:
    """Builds nodes from parser events, with bounded recursion."""

    def __init__(self, text: str, report: Report) -> None:
        self._text = text
        self._lines = split_lines(text)
        self._report = report
        self._events: Iterator[events.Event] = iter(())
        self._anchors: dict[str, Node | None] = {}
        self._sizes: dict[int, int] = {}
        self.last = START

    def document(self) -> Node:
        """Return the only document of the stream."""
        self._events = yaml.parse(self._text, Loader=yaml.SafeLoader)
        self._next()
        if isinstance(self._next(), events.StreamEndEvent):
            self._reject_empty()
        root = self._node(self._next(), 1)
        self._next()
        after = self._next()
        if not isinstance(after, events.StreamEndEvent):
            self._reject(
                "the file contains a second YAML document",
                after,
                "use one document per file",
            )
        if isinstance(root, Scalar) and root.is_null:
            self._reject_empty()
        return root

    def _next(self) -> events.Event:
        event = next(self._events)
        self.last = self._span(event)
        return event

    def _node(self, event: events.Event, depth: int) -> Node:
        if depth > DEPTH_MAX:
            self._stop(
                Code.TOO_LARGE,
                f"values are nested more than {DEPTH_MAX} levels deep",
                self._span(event),
            )
        if isinstance(event, events.AliasEvent):
            return self._alias(event)
        assert isinstance(event, events.NodeEvent)
        if event.anchor is not None:
            self._anchors[event.anchor] = None
        made = self._built(event, depth)
        if event.anchor is not None:
            self._anchors[event.anchor] = made
        return made

    def _built(self, event: events.NodeEvent, depth: int) -> Node:
        span = self._span(event)
        if getattr(event, "tag", None) not in (None, "!"):
            self._reject("YAML tags are not supported", event, "remove the tag")
        if isinstance(event, events.ScalarEvent):
            return self._scalar(event, span)
        if isinstance(event, events.SequenceStartEvent):
            return self._sequence(span, depth)
        return self._mapping(span, depth)

    def _scalar(self, event: events.ScalarEvent, span: Span) -> Scalar:
        if _UNUSABLE.search(event.value):
            self._stop(
                Code.ENCODING,
                "a value cannot contain a NUL or surrogate character",
                span,
            )
        return Scalar(span=span, text=event.value, is_plain=event.style is None)

    def _sequence(self, span: Span, depth: int) -> SequenceNode:
        items: list[Node] = []
        event = self._next()
        while not isinstance(event, events.SequenceEndEvent):
            items.append(self._node(event, depth + 1))
            event = self._next()
        made = SequenceNode(span=span, items=tuple(items))
        self._count_values(made, items)
        return made

    def _mapping(self, span: Span, depth: int) -> MappingNode:
        entries: dict[str, tuple[Scalar, Node]] = {}
        children: list[Node] = []
        event = self._next()
        while not isinstance(event, events.MappingEndEvent):
            key = self._key(event, depth)
            value = self._node(self._next(), depth + 1)
            children.append(value)
            if key.text in entries:
                line = entries[key.text][0].span.line
                text = f"duplicate key `{key.text}`; first used at line {line}"
                self._report.error(
                    Code.DUPLICATE_KEY, text, key.span, "remove one of them"
                )
            else:
                entries[key.text] = (key, value)
            event = self._next()
        made = MappingNode(span=span, entries=tuple(entries.values()))
        self._count_values(made, children)
        return made

    def _key(self, event: events.Event, depth: int) -> Scalar:
        key = self._node(event, depth + 1)
        if not isinstance(key, Scalar):
            self._reject("a key must be a string", event, None)
        if key.text == "<<" and key.is_plain:
            self._reject(
                "merge keys (`<<`) are not supported",
                event,
                "repeat the values, or use an alias for a whole value",
            )
        return key

    def _alias(self, event: events.AliasEvent) -> Node:
        name = event.anchor
        if name is None or name not in self._anchors:
            self._reject(
                f"anchor `&{name}` is not defined before this alias", event, None
            )
        node = self._anchors[name]
        if node is None:
            self._reject(f"alias `*{name}` is recursive", event, None)
        return node

    def _count_values(self, node: Node, children: list[Node]) -> None:
        """Count the values below `node` with aliases expanded; enforce the limit."""
        size = 1 + sum(self._sizes.get(id(child), 1) for child in children)
        self._sizes[id(node)] = size
        if size > VALUES_MAX:
            self._stop(
                Code.TOO_LARGE,
                f"aliases expand to more than {VALUES_MAX} values",
                node.span,
            )

    def _reject_empty(self) -> NoReturn:
        hint = "start with a `cluster:` section"
        self._stop(Code.EMPTY, "the file contains no configuration", START, hint)

    def _reject(self, message: str, event: events.Event, hint: str | None) -> NoReturn:
        self._stop(Code.UNSUPPORTED_YAML, message, self._span(event), hint)

    def _stop(
        self, code: Code, message: str, at: Span, hint: str | None = None
    ) -> NoReturn:
        self._report.error(code, message, at, hint)
        raise _UnreadableError

    def _span(self, event: events.Event) -> Span:
        start, end = event.start_mark, event.end_mark
        if start is None or end is None:
            return self.last
        if end.line == start.line:
            width = end.column - start.column
        else:
            # More than one line: mark the rest of the first.
            width = len(self._lines[start.line].rstrip()) - start.column
        return Span(start.line + 1, start.column + 1, max(1, width))
