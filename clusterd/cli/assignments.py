"""Parse `NAME=VALUE` command-line arguments."""

from collections.abc import Sequence
from pathlib import Path

from clusterd.cli.errors import CommandLineError, os_error_text

_VALUE_MAX = 64 << 10
"""Maximum bytes per value; Linux limits one environment entry to 128 KiB."""


def parse_assignments(arguments: Sequence[str]) -> dict[str, str]:
    """Parse `NAME=VALUE` and `NAME=@FILE` arguments. Raises CommandLineError."""
    values: dict[str, str] = {}
    for argument in arguments:
        name, equals, value = argument.partition("=")
        if not equals or not name:
            raise CommandLineError(f"invalid argument `{name}`: expected NAME=VALUE")
        if name in values:
            raise CommandLineError(f"`{name}` is given twice")
        values[name] = _read_value(name, value[1:]) if value.startswith("@") else value
        if "\0" in values[name]:
            raise CommandLineError(
                f"the value of `{name}` contains a NUL byte, which an environment"
                " variable cannot hold"
            )
        if len(values[name].encode(errors="surrogateescape")) > _VALUE_MAX:
            raise CommandLineError(
                f"the value of `{name}` is longer than {_VALUE_MAX} bytes"
            )
    return values


def _read_value(name: str, file: str) -> str:
    """Return the content of a file without its trailing newline."""
    try:
        text = Path(file).read_text(encoding="utf-8", errors="surrogateescape")
    except OSError as error:
        why = os_error_text(error)
        raise CommandLineError(f"`{name}`: {file}: {why}") from None
    return text.removesuffix("\n")
