"""Options of the `agent` commands, which work on local files without a daemon."""

import functools
from collections.abc import Callable
from typing import TypeVar

import click

from clusterd.cli.options import Duration, GlobalOptions
from clusterd.cli.session import Session, use_color

T = TypeVar("T")


def local_options(*formats: str) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Add `-o`, `--no-color` and `--folder`, and pass a Session as first argument."""
    allowed = formats or ("table", "json", "yaml")

    def decorate(function: Callable[..., T]) -> Callable[..., T]:
        @functools.wraps(function)
        def wrapper(*, output: str | None, no_color: bool, **rest: object) -> T:
            global_options = (
                click.get_current_context().find_root().obj or GlobalOptions()
            )
            if output is None and global_options.output in allowed:
                output = global_options.output
            is_colored = use_color(refused=no_color or global_options.no_color)
            session = Session(output=output or allowed[0], is_colored=is_colored)
            return function(session, **rest)

        for option in (
            click.option(
                "--folder", "directories", multiple=True, metavar="DIR",
                help="Directory that contains OCF provider directories; may be"
                " repeated.  [default: the agents shipped with clusterd, then"
                " /usr/lib/ocf/resource.d]",
            ),
            click.option("--no-color", is_flag=True, help="Disable colored output."),
            click.option(
                "-o", "--output", type=click.Choice(allowed), help="Output format."
            ),
        ):  # fmt: skip
            wrapper = option(wrapper)
        return wrapper

    return decorate


def parameter_options(function: Callable[..., T]) -> Callable[..., T]:
    """Accept agent parameters as trailing `NAME=VALUE` or as `--param NAME=VALUE`."""
    function = click.option(
        "--param", "-p", "param_options", multiple=True, metavar="NAME=VALUE",
        help="Agent parameter; NAME=@FILE reads the value from a file, which keeps"
        " secrets out of `ps`.",
    )(function)  # fmt: skip
    return click.argument("param_args", nargs=-1, metavar="[NAME=VALUE]...")(function)


timeout_option = click.option(
    "--timeout", "timeout", type=Duration(),
    help="Operation timeout.  [default: from the agent's metadata]",
)  # fmt: skip
