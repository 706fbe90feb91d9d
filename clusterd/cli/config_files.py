"""The file a `config` command is about, put together if it includes others."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import TypedDict, TypeVar

import click

from clusterd.api.protocol import REQUEST_BYTES
from clusterd.cli.agent_options import pairs
from clusterd.cli.options import UsageFault

T = TypeVar("T")


class FileOptions(TypedDict):
    """The options of `file_options`, as click passes them."""

    file: str | None
    named: str | None
    variables: tuple[str, ...]


def file_options(function: Callable[..., T]) -> Callable[..., T]:
    """Add FILE, or `-f FILE`, and `--var`."""
    function = click.option(
        "--var", "variables", multiple=True, metavar="NAME=VALUE",
        help="A value for ${NAME}; before those below `variables` in FILE.",
    )(function)  # fmt: skip
    return file_argument(function)


def file_argument(function: Callable[..., T]) -> Callable[..., T]:
    """Add FILE, or `-f FILE`."""
    function = click.option(
        "-f", "--file", "named", metavar="FILE", help="- is stdin."
    )(function)
    return click.argument("file", required=False)(function)


def text_of_file(options: FileOptions) -> tuple[str, str]:
    """Return the configuration a file stands for and what to call it."""
    # Load yaml.
    from clusterd.cli.rewriting import in_words  # noqa: PLC0415
    from clusterd.config.editing.includes import expand_includes  # noqa: PLC0415

    data, path = data_of_file(options["file"], options["named"], REQUEST_BYTES)
    folder = Path() if path == "<stdin>" else Path(path).parent

    def read(name: str) -> str:
        return data_of_file(str(folder / name), None, REQUEST_BYTES)[0].decode(
            "utf-8", "surrogateescape"
        )

    text = data.decode("utf-8", "surrogateescape")
    with in_words():
        whole = expand_includes(text, read, pairs(options["variables"]))
    return whole, path if whole == text else f"{path} (put together)"


def data_of_file(file: str | None, named: str | None, limit: int) -> tuple[bytes, str]:
    """Return the content of a file, at most `limit` bytes, and what to call it."""
    if (file is None) == (named is None):
        raise UsageFault("name one file (- is stdin)")
    path = file or named or "-"
    if path == "-":
        data, path = sys.stdin.buffer.read(limit + 1), "<stdin>"
    else:
        try:
            data = Path(path).read_bytes()
        except OSError as error:
            raise UsageFault(f"{path}: {(error.strerror or '').lower()}") from None
    if len(data) > limit:
        raise UsageFault(f"{path}: longer than {limit} bytes")
    return data, path
