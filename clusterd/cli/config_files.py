"""Read the FILE argument of `config` commands, expanding includes and variables."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import REQUEST_BYTES, Exit, Fault, Json
from clusterd.api.responses import DiagnosticDocument
from clusterd.cli.assignments import parse_assignments, read_limited
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import combine
from clusterd.cli.render.config import format_diagnostics
from clusterd.config.diagnostic import Code, Diagnostic, Severity, Span

if TYPE_CHECKING:
    from clusterd.config.includes.output import Expanded


class FileOptions(TypedDict):
    """The options added by `file_options`, as click passes them."""

    file: str | None
    file_option: str | None
    variables: tuple[str, ...]


file_argument = combine(
    click.argument("file", required=False),
    click.option(
        "-f", "--file", "file_option", metavar="FILE", help="Input file; - reads stdin."
    ),
)
file_options = combine(
    file_argument,
    click.option(
        "--var", "variables", multiple=True, metavar="NAME=VALUE",
        help="Set variable ${NAME}; overrides `variables` in FILE.",
    ),
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class ConfigFile:
    """A configuration file with its includes and variables expanded."""

    path: str
    expanded: "Expanded"

    @property
    def name(self) -> str:
        """The name of the text in diagnostics that cannot be relocated."""
        return f"{self.path} (expanded)" if self.expanded.lines else self.path

    @property
    def request(self) -> dict[str, Json]:
        """The `text` and `file` arguments of an API request."""
        return {"text": self.expanded.text, "file": self.name}

    def relocate(self, found: list[DiagnosticDocument]) -> list[DiagnosticDocument]:
        """Return the daemon's diagnostics with their positions in the user's files."""
        if not self.expanded.lines:
            return found
        return [self._relocate(each) for each in found]

    def _relocate(self, document: DiagnosticDocument) -> DiagnosticDocument:
        code = next((each for each in Code if each.number == document["code"]), None)
        if code is None:  # From a newer daemon.
            return document
        diagnostic = Diagnostic(
            code=code,
            message=document["message"],
            file=document["file"],
            span=Span(document["line"], document["column"], document["width"]),
            severity=Severity(document["severity"]),
            excerpt=document["excerpt"],
            hint=document["hint"],
        )
        return diagnostic_document(self.expanded.relocate(diagnostic))


class InvalidFileError(ApiError):
    """Includes or variables have errors, so there is no text to send to the daemon."""

    def __init__(self, diagnostics: Sequence[Diagnostic]) -> None:
        self.diagnostics = [diagnostic_document(each) for each in diagnostics]
        text = "cannot expand includes and variables; nothing was changed\n\n"
        text += format_diagnostics(self.diagnostics)
        super().__init__(Fault(code="E-EDIT", text=text, hint="", exit=Exit.USAGE))


def diagnostic_document(diagnostic: Diagnostic) -> DiagnosticDocument:
    """Return a diagnostic in the form that the daemon sends."""
    document = {**diagnostic.as_data(), "rendered": diagnostic.render()}
    return cast("DiagnosticDocument", document)


def read_config_file(options: FileOptions) -> ConfigFile:
    """Read and expand FILE. Raises CommandLineError or InvalidFileError."""
    from clusterd.config.includes import expansion  # noqa: PLC0415  # Loads yaml.

    data, path = read_file(options["file"], options["file_option"], REQUEST_BYTES)
    files = {_file_identity(Path(path)): (path, data)}

    def read(entry: str, includer: str) -> tuple[str, bytes]:
        found = _find_include(entry, includer, path)
        try:
            key = _file_identity(found)
            if key not in files:
                files[key] = str(found), read_limited(found, REQUEST_BYTES)
        except CommandLineError as error:
            raise expansion.IncludeReadError(error.message) from None
        return files[key]

    given = parse_assignments(options["variables"])
    try:
        return ConfigFile(path, expansion.expand(path, data, read, given))
    except expansion.UnknownVariableError as error:
        raise CommandLineError(f"--var: {error}") from None
    except expansion.ExpansionError as error:
        raise InvalidFileError(error.diagnostics) from None


def _find_include(entry: str, includer: str, outermost: str) -> Path:
    """Look beside the including file, then beside the outermost one."""
    candidates = [Path(each).parent / entry for each in (includer, outermost)]
    return next(filter(os.path.lexists, candidates), candidates[0])


def _file_identity(path: Path) -> tuple[str, str]:
    """Return a key that is the same for `a.yaml` and `sub/../a.yaml`."""
    return os.path.realpath(path.parent), path.name


def read_file(
    file: str | None, file_option: str | None, limit: int
) -> tuple[bytes, str]:
    """Return the content of a file of at most `limit` bytes, and its display name."""
    if (file is None) == (file_option is None):
        raise CommandLineError("specify exactly one file (- for stdin)")
    path = file or file_option or "-"
    if path == "-":
        return read_limited(None, limit), "<stdin>"
    return read_limited(Path(path), limit), path
