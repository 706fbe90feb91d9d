"""Options of the `agent` commands, which work on local files without a daemon."""

import functools
from collections.abc import Callable
from typing import TypeVar

import click

from clusterd.cli.options import (
    combine,
    no_color_option,
    output_option,
    resolve_session,
)

T = TypeVar("T")

_folder_option = click.option(
    "--folder", "directories", multiple=True, metavar="DIR",
    help="Directory that contains OCF provider directories; may be repeated.  [default:"
    " the agents shipped with clusterd, then /usr/lib/ocf/resource.d]",
)  # fmt: skip


def local_options(*formats: str) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Add `-o`, `--no-color` and `--folder`, and pass a Session as first argument."""
    allowed = formats or ("table", "json", "yaml")

    def decorate(function: Callable[..., T]) -> Callable[..., T]:
        @functools.wraps(function)
        def wrapper(*, output: str | None, no_color: bool, **rest: object) -> T:
            return function(resolve_session(allowed, output, no_color=no_color), **rest)

        return combine(output_option(allowed), no_color_option, _folder_option)(wrapper)

    return decorate


parameter_options = combine(
    click.argument("param_args", nargs=-1, metavar="[NAME=VALUE]..."),
    click.option(
        "--param", "-p", "param_options", multiple=True, metavar="NAME=VALUE",
        help="Agent parameter; NAME=@FILE reads the value from a file, which keeps"
        " secrets out of `ps`.",
    ),
)  # fmt: skip
