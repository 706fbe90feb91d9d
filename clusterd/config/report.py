"""Collect diagnostics for a YAML file and track the source span of each value."""

import re
from collections.abc import Collection
from copy import copy
from dataclasses import replace
from difflib import get_close_matches
from typing import TypeAlias

from clusterd.config.diagnostic import Code, Diagnostic, Severity, Span
from clusterd.config.findings import NO_FINDINGS, AcceptedFindings, Findings

Path: TypeAlias = tuple[str, ...]
"""Keys from the root to a value: `("resources", "vip", "params", "ip")`."""

SHOWN_MAX = 100
"""Further diagnostics are only counted, which bounds the time spent on garbage."""

LISTED_MAX = 12
"""If no name is similar, a hint lists the valid names up to this many."""

START = Span(1, 1)

_FALSE_SPACE = re.compile("[\xa0\u2000-\u200b\u202f\u3000]")
"""Characters that look like a space; they come with text copied from web pages."""

_LINE_BREAK = re.compile("\r\n|[\n\r\x85\u2028\u2029]")
"""What PyYAML counts as the end of a line."""


def split_lines(text: str) -> tuple[str, ...]:
    """Return the lines of a YAML text, numbered as PyYAML numbers them."""
    return tuple(_LINE_BREAK.split(text))


class Report:
    """The diagnostics of one file, and the source spans of its values."""

    def __init__(self, file: str, lines: tuple[str, ...]) -> None:
        self._file = file
        self._lines = lines
        self._found: list[Diagnostic] = []
        self._dropped: list[Severity] = []
        self._places: dict[Path, Span] = {}
        self._keys: dict[Path, Span] = {}
        self._paths: dict[Span, Path] = {}
        """The path by which each span was last looked up; aliases share a span."""
        self._worst = Severity.ERROR
        self.error_count = 0
        """Errors so far, including repeated ones and those that are not shown."""
        self.is_tolerant = False
        """Whether `properties.tolerant` is set; known once the properties are read."""
        self.accepted: AcceptedFindings = NO_FINDINGS
        """The findings that are recorded as warnings."""
        self.findings = Findings()
        self.is_checking = False
        """Whether the configuration is complete, so that an error loses no value."""

    def refuse_if_new(
        self, code: Code, message: str, at: Span, hint: str | None = None
    ) -> None:
        """Record a finding about a value that an earlier release accepted.

        It is only a warning with `properties.tolerant`.
        """
        if self.is_tolerant:
            self.warn(code, message, at, hint)
        else:
            self.finding(code, message, at, hint, was_allowed=True)

    def finding(
        self,
        code: Code,
        message: str,
        at: Span,
        hint: str | None = None,
        *,
        was_allowed: bool = False,
    ) -> None:
        """Record an error about a value that stays in the configuration.

        It is only a warning if it is among the `accepted`.
        """
        path = self._paths.get(at, ())
        found = self.findings.add(code, message, path, was_allowed=was_allowed)
        if found in self.accepted:
            self.warn(code, message, at, hint)
        else:
            self.error_count += 1
            self._add(self._worst, code, message, at, hint)

    def for_checks(self) -> "Report":
        """Return a view of this report that records every error as a finding."""
        view = copy(self)
        view.is_checking = True
        return view

    def lenient(self) -> "Report":
        """Return a view of this report that records errors as warnings."""
        view = copy(self)
        view.soften()
        return view

    def soften(self) -> None:
        """Record errors as warnings from now on."""
        self._worst = Severity.WARNING

    @property
    def has_errors(self) -> bool:
        """Return whether any error has been recorded."""
        return any(each.severity is Severity.ERROR for each in self._found)

    @property
    def is_full(self) -> bool:
        """Return whether further diagnostics would only be counted."""
        return len(self._found) >= SHOWN_MAX

    def error(
        self, code: Code, message: str, at: Span, hint: str | None = None
    ) -> None:
        """Record an error, which rejects the configuration."""
        if self.is_checking and self._worst is Severity.ERROR:
            self.finding(code, message, at, hint)
            return
        self.error_count += 1
        self._add(self._worst, code, message, at, hint)

    def warn(self, code: Code, message: str, at: Span, hint: str | None = None) -> None:
        """Record a warning."""
        self._add(Severity.WARNING, code, message, at, hint)

    def unknown_name(
        self, code: Code, message: str, at: Span, *, name: str, known: Collection[str]
    ) -> None:
        """Record an error about an unknown name, with a suggestion."""
        hint = None if self.is_full else suggestion(name, known)
        self.error(code, message, at, hint)

    def record_span(self, path: Path, span: Span, key: Span | None = None) -> None:
        """Record the spans of the value and the key at `path`."""
        self._places[path] = span
        self._keys[path] = key or span

    def span_of(self, *path: str) -> Span:
        """Return the span of the value at `path`, or of its nearest ancestor."""
        written = path
        while written and written not in self._places:
            written = written[:-1]
        span = self._places[written] if written else START
        self._paths[span] = path
        return span

    def is_written(self, *path: str) -> bool:
        """Return whether the file has a value at `path`, valid or not."""
        return path in self._places

    def key_span_of(self, *path: str) -> Span:
        """Return the span of the key at `path`, or of its nearest ancestor."""
        span = self._keys.get(path) or self.span_of(*path)
        self._paths[span] = path
        return span

    def diagnostics(self) -> tuple[Diagnostic, ...]:
        """Return the diagnostics in file order, then a count of any omitted."""
        ordered = sorted(self._found, key=lambda each: (each.span, each.code.number))
        if self._dropped:
            more = omitted_text(len(self._dropped))
            severity = Severity.ERROR if self.has_errors else Severity.WARNING
            count = self._diagnostic(severity, Code.TOO_MANY, more, ordered[-1].span)
            ordered.append(replace(count, omitted=len(self._dropped)))
        return tuple(ordered)

    def _add(
        self, severity: Severity, code: Code, message: str, at: Span, hint: str | None
    ) -> None:
        if self.is_full:
            if severity is Severity.WARNING or self.has_errors:
                self._dropped.append(severity)
                return
            # Warnings must not crowd out the error that rejects the file.
            self._dropped.append(self._found.pop().severity)
        made = self._diagnostic(severity, code, message, at, hint)
        # Report a value only once, even if several aliases refer to it.
        if made not in self._found:
            self._found.append(made)

    def _diagnostic(
        self,
        severity: Severity,
        code: Code,
        message: str,
        at: Span,
        hint: str | None = None,
    ) -> Diagnostic:
        excerpt = self._lines[at.line - 1] if at.line <= len(self._lines) else ""
        if severity is Severity.ERROR and (space := _FALSE_SPACE.search(excerpt)):
            note = f"U+{ord(space[0]):04X} in column {space.start() + 1} is not a space"
            hint = f"{note} in YAML; {hint or 'replace it'}"
        return Diagnostic(
            code=code,
            message=message,
            file=self._file,
            span=at,
            severity=severity,
            excerpt=excerpt,
            hint=hint,
        )


def omitted_text(count: int) -> str:
    """Return the message of `Code.TOO_MANY`."""
    return f"{count} more diagnostics are not shown"


def suggestion(name: str, known: Collection[str]) -> str | None:
    """Return a "did you mean" hint, or list the valid names if none is similar."""
    if not known:
        return None
    folded = {each.lower().replace("_", "-"): each for each in known}
    near = get_close_matches(name.lower().replace("_", "-"), folded, n=1, cutoff=0.6)
    if near:
        return f"did you mean `{folded[near[0]]}`?"
    return list_choices(known)


def list_choices(known: Collection[str]) -> str | None:
    """Return a hint that lists the valid names, if there are few enough."""
    if not known or len(known) > LISTED_MAX:
        return None
    return f"valid names: {', '.join(f'`{each}`' for each in sorted(known))}"
