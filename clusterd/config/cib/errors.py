"""Collect errors and warnings while reading a CIB."""

from dataclasses import replace

from clusterd.config.diagnostic import Code, Diagnostic, Severity, Span, render_all

MESSAGE_MAX = 400
"""Characters; messages quote input of arbitrary length."""

EXCERPT_MAX = 1_000_000
"""Bytes; a longer line is not shown."""

SHOWN_MAX = 100
"""Per severity; bounds the time spent on a garbage document."""


class CibError(Exception):
    """The CIB was rejected; `diagnostics` give the locations and reasons."""

    def __init__(self, diagnostics: tuple[Diagnostic, ...]) -> None:
        super().__init__(render_all(diagnostics))
        self.diagnostics = diagnostics

    @property
    def line(self) -> int:
        """Return the line of the first error, from 1."""
        return self.diagnostics[0].span.line


class CibDiagnostics:
    """The errors and warnings of one CIB, in the order they were found."""

    def __init__(self, file: str, text: bytes) -> None:
        self._file = file
        self._text = text
        self._lines: list[bytes] | None = None
        self._errors: list[Diagnostic] = []
        self._warnings: list[Diagnostic] = []
        self._seen_warnings: set[str] = set()
        self.omissions: list[tuple[int, str]] = []
        """Line and message of everything that was ignored, for the import report."""

    def error(
        self,
        code: Code,
        message: str,
        line: int,
        *,
        column: int = 0,
        mark: str = "",
        hint: str = "",
    ) -> None:
        """Record an error, which rejects the CIB.

        It points at `column` (from 1), or else at `mark` within the line.
        """
        if len(self._errors) < SHOWN_MAX:
            error = self._diagnostic(code, message, line, mark, hint)
            if column > 0:
                error = replace(error, span=Span(max(1, line), column))
            self._errors.append(error)

    def warn(
        self, code: Code, message: str, line: int, *, mark: str = "", hint: str = ""
    ) -> None:
        """Record a warning, unless the same message was already recorded."""
        self.omissions.append((line, message[:MESSAGE_MAX]))
        if message not in self._seen_warnings and len(self._warnings) < SHOWN_MAX:
            self._seen_warnings.add(message)
            warning = self._diagnostic(code, message, line, mark, hint)
            self._warnings.append(replace(warning, severity=Severity.WARNING))

    def _diagnostic(
        self, code: Code, message: str, line: int, mark: str, hint: str
    ) -> Diagnostic:
        excerpt = self._excerpt(line)
        if len(message) > MESSAGE_MAX:
            message = f"{message[:MESSAGE_MAX]}..."
        return Diagnostic(
            code=code,
            message=message,
            file=self._file,
            span=_span(excerpt, line, mark),
            excerpt=excerpt,
            hint=hint or None,
        )

    def to_error(self) -> CibError:
        """Return a CibError with all recorded errors; there must be at least one."""
        assert self._errors
        return CibError(tuple(self._errors))

    def raise_if_errors(self) -> None:
        """Raise CibError with every error found so far."""
        if self._errors:
            raise self.to_error()

    def warnings(self) -> tuple[Diagnostic, ...]:
        """Return the warnings in document order."""
        return tuple(sorted(self._warnings, key=lambda each: each.span))

    def _excerpt(self, line: int) -> str:
        if self._lines is None:
            self._lines = self._text.split(b"\n")
        if not 1 <= line <= len(self._lines):
            return ""
        written = self._lines[line - 1]
        if len(written) > EXCERPT_MAX:
            return ""
        return written.decode("utf-8", "replace").rstrip("\r")


def _span(excerpt: str, line: int, mark: str) -> Span:
    """Return the span of `mark`, or else of the line's first non-blank character.

    One line may hold the whole document, so an ambiguous mark is not used.
    """
    found = excerpt.find(mark) if mark else -1
    if found >= 0 and excerpt.find(mark, found + 1) < 0:
        return Span(max(1, line), found + 1, len(mark))
    return Span(max(1, line), len(excerpt) - len(excerpt.lstrip()) + 1)
