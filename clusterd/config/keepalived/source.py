"""Turn a keepalived.conf into plain lines.

This resolves comments, `include`, `$NAME=VALUE`, `@host`, `~SEQ` and `~LST`.
"""

import codecs
import posixpath
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.config.import_report import ImportReport, Place

DEPTH_MAX = 20
"""Levels of includes, parameters and sequences."""
CHARACTERS_MAX = 4 << 20
"""Of all files and all that they expand to."""

FindFiles: TypeAlias = Callable[[str, str], Sequence[tuple[str, bytes]]]
"""Given an `include` pattern and the file that has it, returns names and contents."""

_LOOKALIKES = str.maketrans(
    dict.fromkeys("\xa0\u2002\u2003\u2007\u2009\u202f\u3000\t\v\f", " ")
    | dict.fromkeys("\u200b\u200e\u200f\ufeff\x00\x1a", "")
    | dict.fromkeys("\u201c\u201d", '"')
    | dict(zip("\uff03\uff01\uff5b\uff5d\uff1b", "#!{};", strict=True))
)
"""Characters that come with text copied from web pages and word processors."""

_SIGNATURE = re.compile(
    r"^ *(@\S+ +)?(global_defs|vrrp_(instance|script|sync_group|track_\w+)"
    r"|virtual_server(_group)?|static_(ipaddress|routes)|include[rmwba]? +\S+ *$)",
    re.MULTILINE,
)
_CODE = re.compile(r"""(?:"(?:\\.|[^"\\])*"|(?<!\S)'[^']*'|(?!(?<!\S)//|^ *;)[^#!])*""")
"""The part of a line before its comment."""
_DEFINITION = re.compile(r"\$([A-Za-z_]\w*) *=(.*)", re.DOTALL)
_REFERENCE = re.compile(r'\$(?:\{(\w+)\}|(\w+)(?=[\s";]|$))')
_CONDITION = re.compile(r"@(\^?)([\w.-]+)(?:\s+|$)")
_INCLUDE = re.compile(r"""include[rmwba]? +["']?(.+?)["']? *;?""")
_REPETITION = re.compile(r"~(SEQx?|LST) *\(([^)]*)\)")
_TEMPLATE_CODE = re.compile(
    r"\{%|<%(?!=)|%\{[ ~]*(if|for|else|end)|^\{\{-? *(range|if|else|end|with)\b"
)


class KeepalivedError(Exception):
    """The input cannot be imported; the message has the place and the reason."""

    def __init__(self, place: Place, text: str) -> None:
        where = f"{place.file}:{place.line}" if place.line else place.file
        super().__init__(f"{where}: error: {text}")


@dataclass(frozen=True, slots=True)
class Line:
    """A line without comments and directives."""

    place: Place
    text: str


def decode(data: bytes) -> str:
    """Return text with plain spaces and line ends; comments may have any encoding."""
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_utf16 else "utf-8", "replace")
    return re.sub("\r*\n|\r", "\n", text).translate(_LOOKALIKES)


def is_keepalived(data: bytes) -> bool:
    """Tell whether a file looks like a keepalived.conf or a part of one."""
    if re.match(rb"[^<\n]{0,3}\s*<(\?xml|!--|cib|configuration)", data):
        return False
    return _SIGNATURE.search(decode(data[:CHARACTERS_MAX])) is not None


class Preprocessor:
    """Reads one file as keepalived does on the host with this config ID."""

    def __init__(self, config_id: str, find: FindFiles, report: ImportReport) -> None:
        self._config_id = config_id
        self._find = find
        self._report = report
        self._values = {"_INSTANCE": config_id}
        self._size = 0
        self.named_ids: dict[str, Place] = {}
        """The config IDs that `@` conditions name."""

    def read(self, name: str, data: bytes, parents: Sequence[str] = ()) -> list[Line]:
        """Return the lines of a file and of its includes. Raises KeepalivedError."""
        self._charge(Place(name, 0), len(data))
        return [
            each
            for line in _logical_lines(name, decode(data))
            for each in self._expand(line.place, line.text, (*parents, name), 0)
        ]

    def _expand(
        self, place: Place, text: str, files: Sequence[str], depth: int
    ) -> Iterator[Line]:
        text = text.strip()
        self._charge(place, len(text) + 100)  # Bounds the number of lines too.
        if depth > DEPTH_MAX:
            raise KeepalivedError(place, "a parameter or sequence refers to itself")
        if found := _CONDITION.match(text):
            self.named_ids.setdefault(found[2], place)
            if (found[2] == self._config_id) != bool(found[1]):
                yield from self._expand(place, text[found.end() :], files, depth + 1)
        elif found := _DEFINITION.match(text):
            self._values[found[1]] = found[2].strip()
        elif found := _REPETITION.match(text):
            for values in _repetitions(place, found[1], self._replace(place, found[2])):
                self._values |= values
                yield from self._expand(place, text[found.end() :], files, depth + 1)
        elif (replaced := self._replace(place, text)) != text:
            for part in replaced.split("\n"):
                yield from self._expand(place, part, files, depth + 1)
        elif found := _INCLUDE.fullmatch(text):
            yield from self._include(place, found[1], files)
        elif _TEMPLATE_CODE.search(re.sub(r'".*"|auth_pass.*', "", text)):
            raise KeepalivedError(
                place, "this line is template code; import the rendered file"
            )
        else:
            text = text.replace("${_HASH}", "#").replace("${_BANG}", "!")
            yield from (Line(place, each) for each in [text.replace("\n", " ")] if each)

    def _replace(self, place: Place, text: str) -> str:
        values = self._values
        directory = posixpath.dirname(place.file)
        values["_PWD"] = (
            directory if directory.startswith("/etc/") else "/etc/keepalived"
        )

        def value(found: re.Match[str]) -> str:
            result = values.get(found[1] or found[2], found[0])
            self._charge(place, len(result))
            return result

        return _REFERENCE.sub(value, text)

    def _include(self, place: Place, pattern: str, files: Sequence[str]) -> list[Line]:
        matches = self._find(pattern, place.file)
        found = [each for each in matches if each[0] not in files]
        if len(files) > DEPTH_MAX:
            raise KeepalivedError(place, "the includes are nested too deeply")
        if found:
            names = ", ".join(name for name, _ in found)
            self._report.changed(place, f"`include {pattern}`: read {names}")
        elif matches:
            self._report.omitted(place, f"`include {pattern}`: no further file matches")
        else:
            self._report.review(
                place,
                f"`include {pattern}`: no readable file matches; if the host has any,"
                " the result is incomplete, so copy them here and import again",
            )
        return [line for name, data in found for line in self.read(name, data, files)]

    def _charge(self, place: Place, characters: int) -> None:
        self._size += characters
        if self._size > CHARACTERS_MAX:
            text = f"the configuration expands to over {CHARACTERS_MAX >> 20} MiB"
            raise KeepalivedError(place, text)


def _logical_lines(name: str, text: str) -> Iterator[Line]:
    """Remove comments, and join a line that ends in a backslash with the next."""
    parts: list[str] = []
    for number, line in enumerate([*text.split("\n"), ""], start=1):
        code = _CODE.match(line)
        stripped = code[0].strip() if code else ""
        parts.append(stripped.removesuffix("\\"))
        if not stripped.endswith("\\"):
            if any(parts):
                yield Line(Place(name, number + 1 - len(parts)), "\n".join(parts))
            parts = []


def _repetitions(place: Place, kind: str, text: str) -> Iterator[dict[str, str]]:
    """Yield the parameter values of each round of `~SEQ(...)` or `~LST(...)`."""
    if kind == "LST":
        rows = re.findall(r"\{([^}]*)\}", text) or text.split(",")
        names, *values = ([e.strip() for e in row.split(",")] for row in rows)
        yield from (dict(zip(names, each, strict=False)) for each in values)
        return
    name, *words = (each.strip() for each in text.split(","))
    try:
        numbers = [int(each, 16 if "x" in each else 10) for each in words]
        end = numbers[-1]
        start = numbers[0] if len(numbers) > 1 else (1 if end > 0 else -1)
        step = numbers[1] if len(numbers) > 2 else (1 if end >= start else -1)
        steps = range(start, end + (1 if step > 0 else -1), step)
    except (ValueError, IndexError):
        text = "`~SEQ` needs a name and the numbers START, STEP (not 0) and END"
        raise KeepalivedError(place, text) from None
    yield from ({name: f"{each:x}" if kind == "SEQx" else str(each)} for each in steps)
