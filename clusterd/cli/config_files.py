"""Read the FILE argument of `config` commands, expanding includes and variables."""

import sys
from pathlib import Path
from typing import TypedDict

import click

from clusterd.api.protocol import REQUEST_BYTES
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.errors import CommandLineError, os_error_text
from clusterd.cli.options import combine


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


def read_config_file(options: FileOptions) -> tuple[str, str]:
    """Return the expanded configuration text and its name for diagnostics."""
    # Deferred: these load yaml.
    from clusterd.cli.config_changes import translate_edit_errors  # noqa: PLC0415
    from clusterd.config.editing.includes import expand_includes  # noqa: PLC0415

    data, path = read_file(options["file"], options["file_option"], REQUEST_BYTES)
    directory = Path() if path == "<stdin>" else Path(path).parent

    def read(name: str) -> str:
        return read_file(str(directory / name), None, REQUEST_BYTES)[0].decode(
            "utf-8", "surrogateescape"
        )

    text = data.decode("utf-8", "surrogateescape")
    with translate_edit_errors():
        expanded = expand_includes(text, read, parse_assignments(options["variables"]))
    return expanded, path if expanded == text else f"{path} (expanded)"


def read_file(
    file: str | None, file_option: str | None, limit: int
) -> tuple[bytes, str]:
    """Return the content of a file of at most `limit` bytes, and its display name."""
    if (file is None) == (file_option is None):
        raise CommandLineError("specify exactly one file (- for stdin)")
    path = file or file_option or "-"
    if path == "-":
        data, path = sys.stdin.buffer.read(limit + 1), "<stdin>"
    else:
        try:
            data = Path(path).read_bytes()
        except OSError as error:
            raise CommandLineError(f"{path}: {os_error_text(error)}") from None
    if len(data) > limit:
        raise CommandLineError(f"{path}: file is larger than {limit} bytes")
    return data, path
