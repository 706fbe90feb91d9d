"""Translate PyYAML parser errors into diagnostics with hints."""

import re

import yaml

from clusterd.config.diagnostic import Code, Span
from clusterd.config.report import Report, split_lines

_IPV6_ENDPOINT = re.compile(r"""(?<!["'])\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*\]:[0-9]+""")

_MESSAGES = (
    (
        "mapping values are not allowed",
        "unexpected `:` in a value, or the line is indented too far",
        "quote the value, or fix the indentation",
    ),
    (
        "expected <block end>",
        "inconsistent indentation",
        "the keys of a mapping and the items of a list must start in the same column",
    ),
    (
        "could not find expected ':'",
        "expected `:` after this key",
        "write `key: value`",
    ),
    (
        "did not find expected key",
        "inconsistent indentation",
        "the keys of a mapping must start in the same column",
    ),
    (
        "expected ',' or",
        "unclosed bracket or brace before this point",
        "add the closing `]` or `}`, or quote values that contain brackets",
    ),
    (
        "sequence entries are not allowed",
        "a list item cannot start here",
        "put `-` on a line of its own, indented below its key",
    ),
    (
        "found unexpected end of stream",
        "unterminated quoted string",
        "add the closing quote",
    ),
    ("found duplicate anchor", "duplicate anchor", None),
    (
        "found unknown escape character",
        "unknown escape sequence",
        "use single quotes, or double the backslash",
    ),
)


def report_yaml_error(error: Exception, text: str, last: Span, report: Report) -> None:
    """Report a parser error. `last` is the last position parsed successfully."""
    if isinstance(error, yaml.reader.ReaderError):
        _unprintable(error, text, report)
    elif isinstance(error, yaml.MarkedYAMLError) and error.problem_mark is not None:
        _marked(error, error.problem_mark, text, report)
    else:
        report.error(Code.SYNTAX, f"invalid YAML: {error}", last)


def _unprintable(error: yaml.reader.ReaderError, text: str, report: Report) -> None:
    before = split_lines(text[: error.position])
    report.error(
        Code.ENCODING,
        f"character U+{ord(text[error.position]):04X} is not allowed in YAML",
        Span(len(before), len(before[-1]) + 1),
        'remove the character, or escape it in double quotes ("\\x1b")',
    )


def _marked(
    error: yaml.MarkedYAMLError, mark: yaml.Mark, text: str, report: Report
) -> None:
    problem = error.problem or "unreadable"
    if "unexpected end of stream" in problem and error.context_mark is not None:
        # Point at the opening quote, not at the end of the file.
        mark = error.context_mark
    at = Span(mark.line + 1, mark.column + 1)
    if _has_tab(text, mark):
        report.error(
            Code.TAB,
            "YAML does not allow a tab at this position",
            at,
            "indent with spaces only",
        )
        return
    if report_unquoted_ipv6("".join(split_lines(text)[mark.line :][:1]), at, report):
        return
    for sign, message, hint in _MESSAGES:
        if sign in problem:
            report.error(Code.SYNTAX, message + _start_line_note(error, at), at, hint)
            return
    if "cannot start any token" in problem:
        report.error(
            Code.SYNTAX,
            f"a value cannot start with this character ({problem})",
            at,
            "quote the value",
        )
        return
    report.error(Code.SYNTAX, f"invalid YAML: {problem}", at)


def report_unquoted_ipv6(line: str, at: Span, report: Report) -> bool:
    """Report `[::1]:80` if it is at `at`, where YAML sees a list; return whether so."""
    for found in _IPV6_ENDPOINT.finditer(line):
        if found.start() < at.column <= found.end() + 1:
            message = "an IPv6 address in brackets must be quoted"
            span = Span(at.line, found.start() + 1, len(found[0]))
            report.error(Code.SYNTAX, message, span, f'write "{found[0]}"')
            return True
    return False


def _start_line_note(error: yaml.MarkedYAMLError, at: Span) -> str:
    """Mention the line where the enclosing value starts, if it is another line."""
    begun = error.context_mark
    if begun is None or begun.line + 1 == at.line:
        return ""
    return f" (the enclosing value starts at line {begun.line + 1})"


def _has_tab(text: str, mark: yaml.Mark) -> bool:
    """Return whether the error is at a tab, or on a line indented with one."""
    start = text.rfind("\n", 0, mark.index) + 1
    end = text.find("\n", start)
    line = text[start : end if end >= 0 else len(text)]
    indent = line[: len(line) - len(line.lstrip())]
    return "\t" in indent or text[mark.index : mark.index + 1] == "\t"
