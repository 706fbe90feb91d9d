"""Run the YAML event parser: libyaml if possible, else PyYAML's own.

libyaml is several times faster. The Python parser decides about every text that libyaml
rejects, so error messages are the same with and without libyaml.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, TypeVar

import yaml

T = TypeVar("T")

PARSER_ERRORS = (yaml.YAMLError, ValueError, OverflowError)
"""PyYAML raises the last two for huge escapes and some malformed directives."""

_BLANKS = re.compile(r"[ \t]*")


class _TabTolerantLoader(yaml.SafeLoader):
    """Accepts a tab wherever it is not indentation, as YAML specifies."""

    def scan_to_next_token(self) -> None:
        scan: Callable[[], None] = super().scan_to_next_token
        scan()
        while self.peek() == "\t":
            blanks = _BLANKS.match(self.buffer, self.pointer)
            assert blanks is not None, "the pattern matches the empty string"
            ends_line = self.buffer[blanks.end()] in "#\r\n\0"
            if self.allow_simple_key and not (self.flow_level or ends_line):
                return
            self.forward(len(blanks[0]))
            scan()


def parse_events(text: str, consume: Callable[[Iterator[Any]], T]) -> T:
    """Return what `consume` makes of the events of `text`; it may be called twice.

    Raises one of `PARSER_ERRORS`.
    """
    # The two parsers count a byte order mark inside the text differently.
    if hasattr(yaml, "CSafeLoader") and "\ufeff" not in text:
        with suppress(*PARSER_ERRORS):
            return consume(yaml.parse(text, Loader=yaml.CSafeLoader))
    return consume(yaml.parse(text, Loader=_TabTolerantLoader))
