"""Options of the `agent` commands, which work on local files without a daemon."""

import functools
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar

import click

from clusterd.cli.options import Duration, Globals, UsageFault
from clusterd.cli.session import Session, wants_colour

T = TypeVar("T")
_VALUE_MAX = 64 << 10
"""Maximum bytes per value; Linux limits one environment entry to 128 KiB."""


def local_options(
    *formats: str,
) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Add `-o`, `--no-color` and `--folder`, and pass a Session as first argument."""
    allowed = formats or ("table", "json", "yaml")

    def decorate(function: Callable[..., T]) -> Callable[..., T]:
        @functools.wraps(function)
        def wrapper(*, output: str | None, no_color: bool, **rest: object) -> T:
            global_options = click.get_current_context().find_root().obj or Globals()
            if output is None and global_options.output in allowed:
                output = global_options.output
            is_colored = wants_colour(refused=no_color or global_options.no_color)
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


limit_option = click.option(
    "--timeout", "timeout", type=Duration(),
    help="Operation timeout.  [default: from the agent's metadata]",
)  # fmt: skip


def pairs(arguments: Sequence[str]) -> dict[str, str]:
    """Parse `NAME=VALUE` and `NAME=@FILE` arguments. Raises CommandLineError."""
    values: dict[str, str] = {}
    for argument in arguments:
        name, equals, value = argument.partition("=")
        if not equals or not name:
            raise UsageFault(f"invalid argument `{name}`: expected NAME=VALUE")
        if name in values:
            raise UsageFault(f"`{name}` is given twice")
        values[name] = _read(name, value[1:]) if value.startswith("@") else value
        if "\0" in values[name]:
            raise UsageFault(
                f"the value of `{name}` contains a NUL byte, which an environment"
                " variable cannot hold"
            )
        if len(values[name].encode(errors="surrogateescape")) > _VALUE_MAX:
            raise UsageFault(f"the value of `{name}` is longer than {_VALUE_MAX} bytes")
    return values


def _read(name: str, file: str) -> str:
    """Return the content of a file without its trailing newline."""
    try:
        text = Path(file).read_text(encoding="utf-8", errors="surrogateescape")
    except OSError as error:
        why = (error.strerror or "").lower()
        raise UsageFault(f"`{name}`: {file}: {why}") from None
    return text.removesuffix("\n")
