"""Configuration diagnostics: codes, source spans and compiler-style rendering.

A diagnostic includes its source line, so it can be rendered, sent through the API or
stored without the file.
"""

import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

EXCERPT_COLUMNS = 100
"""Longer source lines are truncated around the caret."""


class Severity(Enum):
    """An error rejects the configuration; a warning does not."""

    ERROR = "error"
    WARNING = "warning"


class Code(Enum):
    """Stable diagnostic codes. A code is never reused.

    Members are pickled by value between daemon and planner, so both the number and the
    text are frozen. `_MEANINGS` has the current wording.
    """

    SYNTAX = ("C101", "The text is not valid YAML.")
    UNKNOWN_KEY = ("C102", "The schema has no such key here.")
    UNKNOWN_RESOURCE = ("C103", "A name that no resource, group or clone has.")
    UNKNOWN_NODE = ("C104", "A name that is not listed under `nodes`.")
    DUPLICATE_KEY = ("C105", "The same key stands twice in one mapping.")
    BAD_VALUE = ("C106", "A value of the wrong type or outside its range.")
    MISSING_KEY = ("C107", "A key that must be given is absent.")
    DUPLICATE_NAME = ("C108", "Two objects share one name.")
    BAD_NAME = ("C109", "A name with characters that names may not have.")
    TAB = ("C110", "A tab is used for indentation.")
    ENCODING = ("C111", "The file is not UTF-8 text, or holds control characters.")
    TOO_LARGE = ("C112", "The file is too long, nested too deep, or a YAML bomb.")
    EMPTY = ("C113", "The file holds no configuration.")
    UNSUPPORTED_YAML = ("C114", "Tags, merge keys, several documents and the like.")
    VARIABLE = ("C115", "A variable is undefined, or is not a string.")
    INCLUDE = ("C116", "An included file cannot be read, or includes itself.")
    TOO_MANY = ("C119", "More faults than are shown.")
    CLAIMED_TWICE = ("C120", "A resource stands in two groups or clones.")
    WRONG_KIND = ("C121", "A group of groups, a clone of a clone and the like.")
    ORDER_LOOP = ("C130", "Orders wait for each other in a circle.")
    COLOCATION_LOOP = ("C131", "Colocations depend on each other in a circle.")
    CONTRADICTION = ("C132", "Two constraints can never hold together.")
    SELF_REFERENCE = ("C133", "A constraint connects a resource with itself.")
    REPEATED_CONSTRAINT = ("C134", "A constraint says again what another one says.")
    NOWHERE = ("C135", "A resource is banned from every configured node.")
    REPEATED_OPERATION = ("C140", "Two operations of one name share an interval.")
    UNKNOWN_OPERATION = ("C141", "An operation the agent cannot do.")
    NO_EFFECT = ("C142", "A setting that changes nothing where it stands.")
    UNKNOWN_AGENT = ("C150", "No agent of that name is installed, or none usable.")
    UNKNOWN_PARAMETER = ("C151", "A parameter the agent does not know.")
    MISSING_PARAMETER = ("C152", "A parameter the agent requires is absent.")
    BAD_PARAMETER = ("C153", "A parameter of the wrong type.")
    STANDARD = ("C154", "An agent standard that cannot be executed.")
    NOT_UNIQUE = ("C155", "Two resources share a value that should be unique.")
    FENCING = ("C156", "A fence device or a chain of timeouts that cannot work.")
    MEMBER_ADDRESS = ("C157", "A resource manages a member's cluster address.")
    CIB_SYNTAX = ("C160", "A CIB is not well-formed XML in UTF-8.")
    CIB_UNSAFE = ("C161", "A CIB has a document type, or is too large or tangled.")
    CIB_ROOT = ("C162", "The document is no CIB, or has no configuration.")
    CIB_NEWER = ("C163", "A CIB is newer than what this program understands.")
    CIB_ELEMENT = ("C164", "An element has no meaning where it stands in a CIB.")
    CIB_LACKS = ("C165", "An element of a CIB lacks an attribute it needs.")
    CIB_REFERENCE = ("C166", "A CIB refers to what it does not hold.")
    CIB_TWIN = ("C167", "Two resources of a CIB have the same id.")
    CIB_VALUE = ("C168", "An attribute of a CIB has a value without meaning.")
    CIB_OBSOLETE = ("C169", "A resource of a CIB that nothing can run any more.")
    ENABLED_UNIT = ("C180", "systemd may start an exclusive resource by itself.")
    UNREADY = (
        "C181",
        "A node has an unusable program, a closed port or another manager.",
    )
    HELD = ("C185", "A hold overrides the text, or the text ends a stop or the like.")

    @property
    def number(self) -> str:
        """Return the code as users see it: `C103`."""
        return self.value[0]

    @property
    def meaning(self) -> str:
        """Return the one-sentence description for the reference page."""
        return _MEANINGS.get(self, self.value[1])


_MEANINGS = {
    Code.UNKNOWN_KEY: "A YAML key is not allowed in this section.",
    Code.UNKNOWN_RESOURCE: "A reference to an undefined resource.",
    Code.UNKNOWN_NODE: "A node is neither listed under `nodes` nor a cluster member.",
    Code.DUPLICATE_KEY: "A key appears twice in one mapping.",
    Code.MISSING_KEY: "A required key is missing.",
    Code.BAD_NAME: "A name contains invalid characters.",
    Code.ENCODING: "The file is not UTF-8, or contains control characters.",
    Code.TOO_LARGE: "The file exceeds the size, depth or alias expansion limit.",
    Code.EMPTY: "The file contains no configuration.",
    Code.UNSUPPORTED_YAML: "Unsupported YAML, such as tags or merge keys.",
    Code.TOO_MANY: "Further diagnostics were omitted.",
    Code.CLAIMED_TWICE: "A resource is in more than one group, clone or bundle.",
    Code.WRONG_KIND: "Unsupported resource nesting, such as a group in a group.",
    Code.ORDER_LOOP: "Order constraints form a cycle.",
    Code.COLOCATION_LOOP: "Colocation constraints form a cycle.",
    Code.CONTRADICTION: "Two constraints contradict each other.",
    Code.REPEATED_CONSTRAINT: "A constraint duplicates another one.",
    Code.REPEATED_OPERATION: "Two operations have the same name, interval and role.",
    Code.UNKNOWN_OPERATION: "The agent does not support an operation.",
    Code.NO_EFFECT: "A setting has no effect.",
    Code.UNKNOWN_AGENT: "An agent is not installed or cannot be used.",
    Code.MISSING_PARAMETER: "A required agent parameter is missing.",
    Code.STANDARD: "An agent name has an unknown standard, or lacks its provider.",
    Code.FENCING: "A fence device or its timeouts are misconfigured.",
    Code.CIB_UNSAFE: "A CIB has a document type declaration or exceeds a limit.",
    Code.CIB_ROOT: "The document is not a CIB, or has no configuration.",
    Code.CIB_NEWER: "A CIB is newer than clusterd supports.",
    Code.CIB_ELEMENT: "A CIB has an unknown or misplaced element.",
    Code.CIB_LACKS: "A CIB element lacks a required attribute.",
    Code.CIB_REFERENCE: "A CIB has a dangling or circular reference.",
    Code.CIB_VALUE: "A CIB attribute has an invalid value.",
    Code.CIB_OBSOLETE: "A CIB resource is of a type that is no longer supported.",
}
"""Descriptions that replace the frozen text in the values of `Code`."""


@dataclass(frozen=True, slots=True, order=True)
class Span:
    """A range within one line; line and column count characters from 1."""

    line: int
    column: int
    width: int = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Diagnostic:
    """An error or warning in a file. `excerpt` is the source line of `span`."""

    code: Code
    message: str
    file: str
    span: Span
    severity: Severity = Severity.ERROR
    excerpt: str = ""
    hint: str | None = None
    omitted: int = field(default=0, compare=False)
    """For `Code.TOO_MANY`: the number of diagnostics that are not shown."""

    def render(self) -> str:
        """Format the diagnostic as text, without colour or a final newline."""
        number = str(self.span.line)
        margin = " " * len(number)
        shown, lead = _window(self.excerpt, self.span)
        lines = [
            f"{self.severity.value}[{self.code.number}]: {self.message}",
            f"{margin}--> {self.file}:{self.span.line}:{self.span.column}",
            f"{margin} |",
            f"{number} | {shown}".rstrip(),
            f"{margin} | {' ' * lead}{'^' * _caret_width(self.excerpt, self.span)}",
        ]
        if self.hint:
            lines.append(f"hint: {self.hint}")
        return "\n".join(lines)

    def as_data(self) -> Mapping[str, str | int | None]:
        """Return the fields under stable keys, ready for JSON."""
        return {
            "code": self.code.number,
            "severity": self.severity.value,
            "message": self.message,
            "file": self.file,
            "line": self.span.line,
            "column": self.span.column,
            "width": self.span.width,
            "excerpt": self.excerpt,
            "hint": self.hint,
        }


def render_all(diagnostics: tuple[Diagnostic, ...]) -> str:
    """Format several diagnostics, separated by blank lines."""
    return "\n\n".join(each.render() for each in diagnostics)


def _window(excerpt: str, span: Span) -> tuple[str, int]:
    """Return the visible part of the line and the caret's offset in cells."""
    # Replace tabs and control characters so that the caret stays aligned.
    line = "".join(char if char.isprintable() else " " for char in excerpt)
    start = 0
    if len(line) > EXCERPT_COLUMNS:
        start = max(0, min(span.column - 1 - EXCERPT_COLUMNS // 2, len(line)))
    part = line[start : start + EXCERPT_COLUMNS]
    mark = "..." if start else ""
    tail = "..." if start + EXCERPT_COLUMNS < len(line) else ""
    return f"{mark}{part}{tail}", _cells(mark + line[start : span.column - 1])


def _caret_width(excerpt: str, span: Span) -> int:
    marked = excerpt[span.column - 1 : span.column - 1 + span.width]
    return max(1, min(_cells(marked), EXCERPT_COLUMNS // 2))


def _cells(text: str) -> int:
    """Return how many terminal cells `text` takes (wide characters take two)."""
    return sum(_cell(char) for char in text)


def _cell(char: str) -> int:
    if unicodedata.combining(char):
        return 0
    return 2 if unicodedata.east_asian_width(char) in ("W", "F") else 1
