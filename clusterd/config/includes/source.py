"""Parse a YAML configuration file that may contain `${name}` variable references.

Comments can be looked up by line, so that they are kept when includes and variables are
expanded.

`{nic: ${nic}}` is not valid YAML, so the braces of each reference are replaced by
private-use characters before parsing. That keeps all positions, and a value is inserted
only into the parsed scalar, where it cannot be mistaken for syntax.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import Any

import yaml

from clusterd.config.diagnostic import Diagnostic
from clusterd.config.report import Report, split_lines
from clusterd.config.yaml_parser import parse_events
from clusterd.config.yaml_tree import Node, read

NAME = r"[A-Za-z_][A-Za-z0-9_-]*"

REFERENCE = re.compile(rf"\$(\$?)\ue000({NAME})\ue001")
"""A reference in a parsed scalar: the `$` that escapes it, if any, and the name."""

_WRITTEN = re.compile(rf"\$\{{({NAME})\}}")


class Source:
    """A parsed file. `root` is None if `report` says why it could not be read."""

    def __init__(self, name: str, text: str) -> None:
        self.name = name
        self.text = text
        self.lines = split_lines(text)
        self.report = Report(name, self.lines)
        self._masked = _WRITTEN.sub("$\ue000\\1\ue001", text)
        self.root: Node | None = read(self._masked, self.report)

    def diagnostics(self) -> Iterator[Diagnostic]:
        """Yield the errors found in this file."""
        for each in self.report.diagnostics():
            yield replace(each, message=REFERENCE.sub(r"$\1{\2}", each.message))

    def comment_beside(self, number: int) -> str:
        """Return the comment on a line, or ""."""
        line, end = self.lines[number - 1], self._value_ends.get(number, 0)
        start = line.find("#", end)
        return line[start:].rstrip() if start >= 0 else ""

    def comments_above(self, number: int) -> tuple[str, ...]:
        """Return the comments and blank lines directly above a line."""
        found: list[str] = []
        for above in range(number - 1, 0, -1):
            if above in self._value_ends:
                break
            comment = self.comment_beside(above)
            if comment or not self.lines[above - 1].strip():
                found.append(comment)
        return tuple(reversed(found))

    @cached_property
    def _value_ends(self) -> dict[int, int]:
        """The column at which the last value ends, for each line that has one."""
        return parse_events(self._masked, self._find_value_ends)

    def _find_value_ends(self, events: Iterator[Any]) -> dict[int, int]:
        ends: dict[int, int] = {}
        for event in events:
            is_flow = getattr(event, "flow_style", False)
            if is_flow or isinstance(event, (yaml.ScalarEvent, yaml.AliasEvent)):
                start, end = event.start_mark, event.end_mark
                for line in range(start.line, min(end.line, len(self.lines))):
                    ends[line + 1] = len(self.lines[line])
                if end.column:
                    ends[end.line + 1] = end.column
        return ends
