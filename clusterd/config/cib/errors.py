"""What is wrong with a CIB: errors refuse it, warnings only tell."""

from clusterd.config.diagnostic import (
    Code,
    Diagnostic,
    Severity,
    Span,
    render_all,
)

MESSAGE_MAX = 400
"""Characters; what a message quotes may be as long as its author likes."""

EXCERPT_MAX = 1_000_000
"""Bytes; a longer line is not shown."""

SHOWN_MAX = 100
"""Of each severity; a document of rubbish must not cost minutes."""


class CibError(Exception):
    """A text that cannot be decided from; `diagnostics` say where and why."""

    def __init__(self, diagnostics: tuple[Diagnostic, ...]) -> None:
        super().__init__(render_all(diagnostics))
        self.diagnostics = diagnostics

    @property
    def line(self) -> int:
        """Return the line of the first error, from 1."""
        return self.diagnostics[0].span.line


class CibDiagnostics:
    """The faults of one text, in the order in which they were found."""

    def __init__(self, file: str, text: bytes) -> None:
        self._file = file
        self._text = text
        self._lines: list[bytes] | None = None
        self._errors: list[Diagnostic] = []
        self._warnings: list[Diagnostic] = []
        self._seen_warnings: set[str] = set()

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
        """Add a fault that refuses the CIB.

        It stands at `column` (from 1), or where `mark` stands in the line.
        """
        if len(self._errors) < SHOWN_MAX:
            excerpt = self._excerpt(line)
            span = (
                Span(max(1, line), column) if column > 0 else _span(excerpt, line, mark)
            )
            self._errors.append(
                Diagnostic(
                    code=code,
                    message=_shortened(message),
                    file=self._file,
                    span=span,
                    excerpt=excerpt,
                    hint=hint or None,
                )
            )

    def warn(
        self, code: Code, message: str, line: int, *, mark: str = "", hint: str = ""
    ) -> None:
        """Add a remark that refuses nothing; the same message is said once."""
        if message in self._seen_warnings or len(self._warnings) >= SHOWN_MAX:
            return
        self._seen_warnings.add(message)
        excerpt = self._excerpt(line)
        self._warnings.append(
            Diagnostic(
                code=code,
                message=_shortened(message),
                file=self._file,
                span=_span(excerpt, line, mark),
                severity=Severity.WARNING,
                excerpt=excerpt,
                hint=hint or None,
            )
        )

    def to_error(self) -> CibError:
        """Return every error found so far, to be raised; there is at least one."""
        assert self._errors
        return CibError(tuple(self._errors))

    def raise_if_errors(self) -> None:
        """Raise CibError with every error found so far."""
        if self._errors:
            raise self.to_error()

    def warnings(self) -> tuple[Diagnostic, ...]:
        """Return the remarks, sorted by place."""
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
    """Return where `mark` stands, else where the line begins to say something.

    A line may hold the whole document: what stands there twice marks nothing.
    """
    found = excerpt.find(mark) if mark else -1
    if found >= 0 and excerpt.find(mark, found + 1) < 0:
        return Span(max(1, line), found + 1, len(mark))
    return Span(max(1, line), len(excerpt) - len(excerpt.lstrip()) + 1)


def _shortened(message: str) -> str:
    if len(message) <= MESSAGE_MAX:
        return message
    return f"{message[:MESSAGE_MAX]}..."
