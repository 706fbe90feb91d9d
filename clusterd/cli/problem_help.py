"""Find the entries of problem kinds, and format them for the terminal or the manual."""

import posixpath
import re
from collections.abc import Sequence

from clusterd.api.protocol import Exit
from clusterd.cli.errors import api_error
from clusterd.cli.layout import wrap_text
from clusterd.cli.problem_entries import ENTRIES, PLACEHOLDERS, SECTIONS, ProblemEntry

_WIDTH = 80
_LABEL_WIDTH = 11
_PLACEHOLDER = re.compile("|".join(PLACEHOLDERS))
_SINGULAR = {"are": "is", "have": "has"}


def problems_help(query: str) -> str:
    """Return the list of all kinds, or the entries that `query` finds.

    Raises ApiError if it finds none.
    """
    if not query.strip():
        return _listing()
    found = find_entries(query)
    if not found:
        text = f'no problem kind matches "{query}"'
        hint = "use fewer words, or list all kinds: clusterctl help problems"
        raise api_error("E-USAGE", text, hint, Exit.USAGE)
    return "\n\n".join(map(entry_help, found))


def find_entries(query: str) -> list[ProblemEntry]:
    """Return the entries for a kind, for a line of `status`, or for some words.

    A line finds the entries with the longest typical text that it contains. If it
    contains none, the result is the entries that have all of its words.
    """
    query = _normalized(query.partition("→")[0])  # Without the suggested step.
    if query in ENTRIES:
        return [ENTRIES[query]]
    lengths = {
        entry: max(_matched_length(text, query) for text in entry.texts)
        for entry in ENTRIES.values()
    }
    if longest := max(lengths.values()):
        return [entry for entry, length in lengths.items() if length == longest]
    return [entry for entry in ENTRIES.values() if _has_words(entry, query.split())]


def _normalized(text: str) -> str:
    """Return `text` in lower case, with single spaces and with singular verbs."""
    words = text.lower().replace("`", "").split()
    return " ".join(_SINGULAR.get(word, word) for word in words)


def _matched_length(text: str, line: str) -> int:
    """Return the length of the fixed parts of `text`, or 0 if `line` lacks one.

    The parts must occur in `line` in their order.
    """
    parts = _normalized(_PLACEHOLDER.sub("*", text)).split("*")
    rest = f" {line} "
    for part in parts:
        position = rest.find(part)
        if position < 0:
            return 0
        rest = rest[position + len(part) :]
    return sum(map(len, parts))


def _has_words(entry: ProblemEntry, words: Sequence[str]) -> bool:
    content = _normalized(" ".join((entry.kind, *entry.texts, entry.meaning)))
    return bool(words) and all(word in content for word in words)


def entry_help(entry: ProblemEntry) -> str:
    """Return what `clusterctl help KIND` prints."""
    advice = _wrapped(entry.advice, _WIDTH - _LABEL_WIDTH)
    return "\n".join(
        [
            *_wrapped(f"{entry.kind}: {entry.meaning}", _WIDTH),
            "",
            *_labelled("  Status:", entry.texts, _LABEL_WIDTH),
            *_labelled("  Next:", [entry.command, *advice], _LABEL_WIDTH),
            *_labelled("  Manual:", [f"docs/{entry.page}"], _LABEL_WIDTH),
        ]
    )


def _wrapped(text: str, width: int) -> list[str]:
    """Wrap `text`, but keep each command in backquotes on one line."""
    joined = re.sub("`[^`]*`", lambda code: code[0].replace(" ", "\0"), text)
    return [line.replace("\0", " ") for line in wrap_text(joined, width)]


def _listing() -> str:
    column = max(map(len, ENTRIES)) + 4
    lines = ["The kinds of problem, each with the typical text in `clusterctl status`."]
    for title, entries in SECTIONS.items():
        lines += ["", f"{title}:"]
        for entry in entries:
            lines += _labelled(f"  {entry.kind}", entry.texts, column)
    lines += [
        "",
        "To see what a problem means and what to do next:",
        "  clusterctl help KIND",
        "  clusterctl help problems 'A LINE OR SOME WORDS FROM STATUS'",
    ]
    return "\n".join(lines)


def _labelled(label: str, lines: Sequence[str], column: int) -> list[str]:
    """Indent `lines` to `column`, with `label` in front of the first."""
    first, *rest = lines
    return [label.ljust(column) + first, *(" " * column + line for line in rest)]


def reference_sections() -> str:
    """Return the generated part of docs/reference/problems.md."""
    parts: list[str] = []
    for title, entries in SECTIONS.items():
        parts.append(f"## {title}")
        for entry in entries:
            texts = ", ".join(f"`{text}`" for text in entry.texts)
            link = posixpath.relpath(f"/{entry.page}", "/reference")
            facts = (
                f"- Status: {texts}",
                f"- Next: `{entry.command}`. {entry.advice}",
                f"- Manual: [{entry.page}]({link})",
                f"- `what`: {entry.what}",
            )
            parts += [f"### `{entry.kind}`", entry.meaning, "\n".join(facts)]
    return "\n\n".join(parts) + "\n"
