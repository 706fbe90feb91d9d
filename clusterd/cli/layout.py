"""Text layout: styled lines, tables and word wrapping.

Text that is too wide wraps within its column. Words are never split or truncated.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import zip_longest
from textwrap import wrap
from typing import TypeAlias


class Style(Enum):
    """A text style; the value is its SGR code. Color never carries meaning alone."""

    PLAIN = ""
    BOLD = "1"
    DIM = "2"
    GOOD = "32"
    WARN = "33"
    BAD = "1;31"


@dataclass(frozen=True, slots=True)
class Span:
    """A piece of text in one style."""

    text: str
    style: Style = Style.PLAIN


Line: TypeAlias = tuple[Span, ...]
Lines: TypeAlias = tuple[Line, ...]
Cell: TypeAlias = str | Span

BLANK_LINE: Line = ()
_WORD = re.compile(r"(?:clusterctl [^,]*,?|\S+)\s*|\s+")
"""A unit that is never wrapped: a word, or a whole command to copy."""
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f]|\r(?!\n|$)")
_ASCII = str.maketrans(
    {"✖": "x", "✔": "+", "⚠": "!", "•": "*", "→": "->", "▶": ">", "…": "...", "—": "-"}
)


def line(*parts: Cell) -> Line:
    """Build a line from strings and spans."""
    return tuple(each if isinstance(each, Span) else Span(each) for each in parts)


def table(
    header: Sequence[str], rows: Iterable[Sequence[Cell]], width: int | None = None
) -> Lines:
    """Lay out an aligned table, omitting columns that are empty in every row.

    With `width`, cells wrap at word boundaries to fit.
    """
    body = [line(*row) for row in rows]
    used = [n for n in range(len(header)) if any(row[n].text for row in body)]
    head = [Span(title, Style.BOLD) for title in header]
    lines = [[row[n] for n in used] for row in (head, *body)]
    widths = [max(len(row[n].text) for row in lines) for n in range(len(used))]
    if width is not None:
        widths = _shrink_columns(lines, widths, width - 2 * (len(used) - 1))
    return tuple(each for row in lines for each in _layout_row(row, widths))


def _shrink_columns(
    lines: list[list[Span]], widths: list[int], available: int
) -> list[int]:
    """Shrink the widest columns until the table fits or only single words remain."""
    minimum = [
        max(len(word) for row in lines for word in (*row[n].text.split(), ""))
        for n in range(len(widths))
    ]
    while sum(widths) > available:
        slack = [n for n, width in enumerate(widths) if width > minimum[n]]
        if not slack:
            break
        widths[max(slack, key=lambda n: widths[n])] -= 1
    # Wrapped text rarely fills its column; drop the unused space.
    return [
        max(len(part) for row in lines for part in wrap_text(row[n].text, width))
        for n, width in enumerate(widths)
    ]


def _layout_row(row: Sequence[Span], widths: Sequence[int]) -> Lines:
    """Return the lines of one row, as many as its tallest cell needs."""
    if all(len(cell.text) <= width for cell, width in zip(row, widths, strict=True)):
        return (_align_cells(row, widths),)
    cells = [
        [Span(text, cell.style) for text in wrap_text(cell.text, width)]
        for cell, width in zip(row, widths, strict=True)
    ]
    lines = zip_longest(*cells, fillvalue=Span(""))
    return tuple(_align_cells(each, widths) for each in lines)


def wrap_text(text: str, width: int) -> list[str]:
    """Wrap text to `width` without splitting words."""
    if len(text) <= width:
        return [text]
    return wrap(text, max(1, width), break_long_words=False, break_on_hyphens=False)


def flow_parts(parts: Iterable[Line], width: int, indent: int, gap: int = 4) -> Lines:
    """Place parts side by side, starting a new line when one does not fit."""
    lines: list[Line] = []
    filled = 0
    for part in parts:
        size = sum(len(span.text) for span in part)
        if lines and filled + gap + size <= width:
            lines[-1] = (*lines[-1], Span(" " * gap), *part)
            filled += gap + size
        else:
            lines.append((Span(" " * indent), *part) if lines else part)
            filled = (indent if len(lines) > 1 else 0) + size
    return tuple(lines)


def wrap_line(source: Line, width: int, indent: int | None = None) -> Lines:
    """Wrap a line with a hanging indent, by default four columns deeper."""
    text = "".join(span.text for span in source)
    if len(text) <= width:
        return (source,)
    if indent is None:
        indent = len(text) - len(text.lstrip()) + 4
    lines: list[Line] = []
    current: list[Span] = []
    filled = 0
    for span in source:
        for word in _WORD.findall(span.text):
            if filled + len(word.rstrip()) > width and filled > indent:
                lines.append(
                    (*current[:-1], Span(current[-1].text.rstrip(), current[-1].style))
                )
                current, filled = [Span(" " * indent)], indent
            current.append(Span(word, span.style))
            filled += len(word)
    return (*lines, tuple(current))


def _align_cells(row: Sequence[Span], widths: Sequence[int]) -> Line:
    spans: list[Span] = []
    gap = 0
    for cell, width in zip(row, widths, strict=True):
        if cell.text:
            spans += [Span(" " * gap), cell] if gap else [cell]
            gap = 0
        gap += width - len(cell.text) + 2
    return tuple(spans)


def wrap_lines(
    lines: Iterable[Line], width: int | None, indent: int | None = None
) -> Lines:
    """Apply `wrap_line` to each line, unless `width` is None."""
    if width is None:
        return tuple(lines)
    return tuple(part for each in lines for part in wrap_line(each, width, indent))


def count_noun(number: int, noun: str) -> str:
    """Format as `1 error` or `2 errors`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def indented(content: Lines, by: str = "  ") -> Lines:
    """Indent all non-empty lines."""
    return tuple((Span(by), *each) if each else each for each in content)


def plain_text(content: Lines) -> str:
    """Return the lines as text without styles."""
    return "\n".join("".join(sanitize(s.text) for s in each) for each in content)


def ansi_text(content: Lines) -> str:
    """Return the lines as text with ANSI styles."""
    return "\n".join("".join(_ansi_span(span) for span in each) for each in content)


def _ansi_span(span: Span) -> str:
    text = sanitize(span.text)
    if span.style is Style.PLAIN or not text:
        return text
    return f"\x1b[{span.style.value}m{text}\x1b[0m"


def sanitize(text: str) -> str:
    """Replace control characters, because the text may come from an agent."""
    if text.isprintable():
        return text
    shown = (
        each if each.isprintable() else " " if each.isspace() else "�" for each in text
    )
    return "".join(shown)


def without_controls(text: str) -> str:
    """Replace the characters that control a terminal, but keep lines and tabs.

    A lone carriage return becomes a line break, which is what it means in YAML.
    """
    return _CONTROL.sub(lambda found: "\n" if found[0] == "\r" else "�", text)


def for_encoding(text: str, encoding: str | None) -> str:
    """Replace symbols with ASCII unless the encoding is a Unicode one."""
    if (encoding or "").lower().replace("-", "").startswith("utf"):
        return text
    return text.translate(_ASCII)


def format_tsv(documents: Sequence[Mapping[str, object]]) -> str:
    """Return a header line and one line per document.

    Lists of scalars are joined with commas. Keys with nested values are omitted; `-o
    json` has them.
    """
    keys = dict.fromkeys(key for each in documents for key in each)
    plain = [key for key in keys if all(_is_flat(e.get(key)) for e in documents)]
    rows = [
        plain,
        *([_format_cell(each.get(key)) for key in plain] for each in documents),
    ]
    return "\n".join("\t".join(row) for row in rows)


def _is_flat(value: object) -> bool:
    if isinstance(value, list):
        return not any(isinstance(each, dict | list) for each in value)
    return not isinstance(value, dict)


def _format_cell(value: object) -> str:
    match value:
        case None:
            return ""
        case bool():
            return str(value).lower()
        case list():
            return ",".join(map(_format_cell, value))
        case _:
            return sanitize(" ".join(str(value).split()))
