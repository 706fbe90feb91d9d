"""Parse `NAME=VALUE` command-line arguments."""

import sys
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path

from clusterd.cli.errors import CommandLineError, file_errors

VALUE_MAX = 64 << 10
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
        if len(values[name].encode(errors="surrogateescape")) > VALUE_MAX:
            raise CommandLineError(
                f"the value of `{name}` is longer than {VALUE_MAX} bytes"
            )
    return values


def _read_value(name: str, file: str) -> str:
    """Return the content of a file without its trailing newline."""
    try:
        # Line ends may shrink by half; the caller checks the exact limit.
        data = read_limited(Path(file), 2 * (VALUE_MAX + 1))
    except CommandLineError as error:
        raise CommandLineError(f"`{name}`: {error.message}") from None
    text = data.decode("utf-8-sig", "surrogateescape")
    return text.replace("\r\n", "\n").replace("\r", "\n").removesuffix("\n")


def read_limited(path: Path | None, limit: int) -> bytes:
    """Read a file, or stdin for None, but never beyond `limit` bytes.

    Raises CommandLineError.
    """
    name = path or "<stdin>"
    with (
        file_errors(name),
        path.open("rb") if path else nullcontext(sys.stdin.buffer) as stream,
    ):
        data = stream.read(limit + 1)
    if len(data) > limit:
        raise CommandLineError(f"{name}: file is larger than {limit} bytes")
    return data
