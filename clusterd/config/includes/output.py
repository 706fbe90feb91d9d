"""Write the configuration, with its included files merged, as one YAML text.

Positions in that text map back to the source files, so that diagnostics point to the
line that the user wrote.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from clusterd.config.diagnostic import Diagnostic
from clusterd.config.emitter import quoted
from clusterd.config.includes.tree import Entry, Origin, Table, Text, Value, children

_LINE_REFERENCE = re.compile(r"(?:(?<=at )|(?<=\())line ([0-9]{1,9})\b")
"""How the loader's messages refer to a second position."""


@dataclass(slots=True)
class Line:
    """A line of output; `origins` has the start column of each key and value."""

    text: str
    origins: list[tuple[int, Origin]] = field(default_factory=list)
    comment: str = ""

    def __str__(self) -> str:
        return self.text.rstrip(" ") + (f"  {self.comment}" if self.comment else "")


@dataclass(frozen=True, slots=True)
class Expanded:
    """A configuration text. `lines` is empty if it is the user's file, unchanged."""

    text: str
    lines: Sequence[Line] = ()
    sources: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The lines of each file that was read."""

    def relocate(self, diagnostic: Diagnostic) -> Diagnostic:
        """Return a diagnostic for `text` with its position in the user's files.

        A diagnostic for another text, such as a rebased one, is returned unchanged.
        """
        number, column = diagnostic.span.line, diagnostic.span.column
        origin = self._origin(number, column)
        if origin is None or diagnostic.excerpt != str(self.lines[number - 1]):
            return diagnostic

        def reference(found: re.Match[str]) -> str:
            other = self._origin(int(found[1]), 1)
            if other is None:
                return found[0]
            where = "" if other.file == origin.file else f" of {other.file}"
            return f"line {other.span.line}{where}"

        return replace(
            diagnostic,
            message=_LINE_REFERENCE.sub(reference, diagnostic.message),
            file=origin.file,
            span=origin.span,
            excerpt=self.sources[origin.file][origin.span.line - 1],
        )

    def _origin(self, number: int, column: int) -> Origin | None:
        origins = (
            self.lines[number - 1].origins if 0 < number <= len(self.lines) else []
        )
        before = [origin for start, origin in origins if start <= column]
        return before[-1] if before else origins[0][1] if origins else None


def write_lines(root: Table, tail: Sequence[str]) -> list[Line]:
    """Return the YAML lines of `root`, followed by the comments in `tail`."""
    writer = _Writer(root)
    writer.write_block(root, "")
    lines = [*writer.lines, *map(Line, tail)]
    first = next(number for number, each in enumerate(lines) if each.text.strip())
    return lines[first:]


class _Writer:
    """Writes each shared value once, with an anchor, and as an alias after that."""

    def __init__(self, root: Table) -> None:
        self.lines: list[Line] = []
        self._anchors: dict[Value, str] = {}
        self._uses: Counter[Value] = Counter()
        self._parts: list[str] = []
        self._column = 1
        pending = children(root)
        while pending:
            value = pending.pop().value
            self._uses[value] += 1
            if self._uses[value] == 1:
                pending += children(value)

    def write_block(self, value: Value, indent: str, *, is_begun: bool = False) -> None:
        """Write a collection in block style; `is_begun`: continue after a dash."""
        for number, (key, entry) in enumerate(_keyed(value)):
            if number or not is_begun:
                self.lines += [Line(indent + each) for each in entry.above]
                self.lines.append(Line(""))
                self._parts, self._column = [], 1
                self._write(indent)
            self.lines[-1].comment = entry.beside or self.lines[-1].comment
            self._write("- " if key is None else f"{quoted(key)}: ", entry.origin)
            self._write_entry(entry.value, indent + "  ", is_item=key is None)

    def _write_entry(self, value: Value, indent: str, *, is_item: bool) -> None:
        if isinstance(value, Text) or value.is_inline or value in self._anchors:
            self._write_inline(value, null="")
            self._end_line()
            return
        is_anchored = self._write_anchor(value)
        self._end_line()
        self.write_block(value, indent, is_begun=is_item and not is_anchored)

    def _write_inline(self, value: Value, null: str = "~") -> None:
        if value in self._anchors:
            self._write(f"*{self._anchors[value]}", value.origin)
            return
        self._write_anchor(value)
        if isinstance(value, Text):
            self._write(value.spelling or null, value.origin)
            return
        opening, closing = ("{", "}") if isinstance(value, Table) else ("[", "]")
        self._write(opening, value.origin)
        for number, (key, entry) in enumerate(_keyed(value)):
            self._write(", " if number else "")
            if key is not None:
                self._write(f"{quoted(key)}: ", entry.origin)
            self._write_inline(entry.value)
        self._write(closing)

    def _write_anchor(self, value: Value) -> bool:
        if self._uses[value] < 2:
            return False
        self._anchors[value] = f"shared{len(self._anchors) + 1}"
        self._write(f"&{self._anchors[value]} ", value.origin)
        return True

    def _write(self, text: str, origin: Origin | None = None) -> None:
        if origin is not None:
            self.lines[-1].origins.append((self._column, origin))
        self._parts.append(text)
        self._column += len(text)

    def _end_line(self) -> None:
        self.lines[-1].text = "".join(self._parts)


def _keyed(value: Value) -> Sequence[tuple[str | None, Entry]]:
    if isinstance(value, Table):
        return [*value.entries.items()]
    return [(None, each) for each in children(value)]
