"""Options and shell completions shared by the commands."""

import functools
import os
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import SOCKET_PATH
from clusterd.cli import current_context
from clusterd.cli.click_types import OptionalValueOption
from clusterd.cli.durations import parse_duration, parse_future
from clusterd.cli.errors import CommandLineError
from clusterd.cli.session import Session, now_wall, use_color

T = TypeVar("T")
Function: TypeAlias = Callable[..., T]
Decorator: TypeAlias = Callable[[Function[Any]], Function[Any]]
_SESSION_OPTIONS = ("socket_path", "timeout", "output", "no_color")
COMPLETION_TIMEOUT = 0.1
FORMATS = ("table", "wide", "json", "yaml", "tsv", "name")
DOCUMENT_FORMATS = ("table", "wide", "json", "yaml")
"""The formats of a result that is not a list and has no name."""


class Duration(click.ParamType[float]):
    """A duration such as `30s`, `15min`, `2h` or `1d12h`."""

    name = "duration"

    def convert(
        self,
        value: str | float,
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> float:
        """Return seconds, or fail with a usage error."""
        if isinstance(value, int | float):
            return float(value)
        try:
            return parse_duration(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


@dataclass(frozen=True, slots=True, kw_only=True)
class GlobalOptions:
    """The shared options given before the command name; None if not given there."""

    socket_path: str | None = None
    context: str | None = None
    timeout: float | None = None
    output: str | None = None
    no_color: bool = False


def combine(*decorators: Decorator) -> Decorator:
    """Return one decorator that acts like these, stacked in this order."""

    def decorate(function: Function[Any]) -> Function[Any]:
        for each in reversed(decorators):
            function = each(function)
        return function

    return decorate


def output_option(formats: Sequence[str]) -> Decorator:
    """Return the option `-o`, which accepts these formats."""
    return click.option(
        "-o", "--output", type=click.Choice(formats), help="Output format."
    )


timeout_option = click.option(
    "--timeout", type=Duration(), help="How long to wait for the daemon to reply."
)
no_color_option = click.option(
    "--no-color", is_flag=True, help="Disable colored output."
)
_socket_option = click.option(
    "--socket", "socket_path", metavar="PATH",
    help="Path of the daemon's API socket.  [env: CLUSTERD_SOCKET]",
)  # fmt: skip


def resolve_session(
    formats: Sequence[str],
    output: str | None,
    *,
    no_color: bool,
    socket_path: str | None = None,
    timeout: float | None = None,
) -> Session:
    """Combine a command's shared options with those given before its name."""
    ctx = click.get_current_context()
    root = ctx.find_root().obj or GlobalOptions()
    if output is None and root.output in formats:
        output = root.output
    path = socket_path or root.socket_path
    return Session(
        socket_path=path or default_socket(),
        context="" if path else root.context or default_context(),
        timeout=timeout or root.timeout,
        output=output or formats[0],
        is_colored=use_color(refused=no_color or root.no_color),
        is_confirmed=any(map(ctx.params.get, ("yes", "dry_run"))),
    )


def session_options(*formats: str) -> Callable[[Function[T]], Function[T]]:
    """Add `-o`, `--timeout`, `--socket` and `--no-color`; pass a Session first."""
    allowed = formats or ("table", "json", "yaml")

    def decorate(function: Function[T]) -> Function[T]:
        @functools.wraps(function)
        def wrapper(**given: Any) -> T:
            shared = {name: given.pop(name) for name in _SESSION_OPTIONS}
            return function(resolve_session(allowed, **shared), **given)

        options = (timeout_option, _socket_option, no_color_option)
        return combine(output_option(allowed), *options)(wrapper)

    return decorate


def default_socket() -> str:
    """Return $CLUSTERD_SOCKET, or else the default socket path."""
    return os.environ.get("CLUSTERD_SOCKET") or SOCKET_PATH


def default_context() -> str:
    """Return the context to use by default, or "" for the local daemon."""
    if os.environ.get("CLUSTERD_SOCKET"):
        return ""
    return (
        os.environ.get(current_context.CONTEXT_VARIABLE)
        or current_context.current_name()
    )


yes_option = click.option(
    "-y", "--yes", is_flag=True, help="Do not ask for confirmation."
)


def wait_option(purpose: str) -> Decorator:
    """Return the option `--wait[=DURATION]`; its help begins with `purpose`."""
    return click.option(
        "--wait", "wait_for", cls=OptionalValueOption, bare="10min", type=Duration(),
        help=f"{purpose} The limit is 10min; set another with --wait=DURATION.",
    )  # fmt: skip


def refused_option(name: str, reason: str, *, is_flag: bool = False) -> Decorator:
    """Return a hidden option for a common flag that this command cannot honour."""

    def refuse(_: click.Context, __: click.Parameter, value: object) -> None:
        if value not in (None, False):
            text = f"{name} is not supported: {reason}; nothing was changed"
            raise CommandLineError(text)

    return click.option(
        name, is_flag=is_flag, hidden=True, expose_value=False, callback=refuse
    )


dry_run_option = click.option(
    "--dry-run", is_flag=True,
    help="Check the change and show its effect without applying it; exit 10 if there"
    " would be changes, else 0.",
)  # fmt: skip
request_id_option = click.option(
    "--request-id", metavar="ID",
    help="Idempotency key: a retry with the same ID is applied only once.",
)  # fmt: skip
change_options = combine(
    dry_run_option,
    yes_option,
    request_id_option,
    wait_option(
        "Wait until the resulting operations have finished (default on a terminal)."
    ),
    click.option(
        "--no-wait", is_flag=True,
        help="Return as soon as the change is committed (default in scripts).",
    ),
)  # fmt: skip
change_command = combine(change_options, session_options())
"""Adds the options of a command that changes the cluster, and passes a Session."""
message_option = click.option(
    "-m", "--message", metavar="TEXT", default="",
    help="Reason for the change; shown in `status` or `config log`.",
)  # fmt: skip
saved_option = click.option(
    "--saved", metavar="DIR",
    help="Directory of saved scheduler inputs, one per transition.",
)  # fmt: skip
at_option = click.option(
    "--at", metavar="TIME",
    help="Evaluate time-based rules at the given time, such as 2026-02-28T12:30Z.",
)  # fmt: skip
expiry_options = combine(
    click.option(
        "--for",
        "duration",
        type=Duration(),
        help="Undo this change automatically after a duration, such as 2h.",
    ),
    click.option(
        "--until",
        metavar="TIME",
        help="Undo this change automatically at a time, such as 06:00.",
    ),
)


def completer(
    candidates: Callable[[click.Context], Iterable[str]],
) -> Callable[[click.Context, click.Parameter, str], list[str]]:
    """Return a `shell_complete` function. On an API error it offers nothing."""

    def complete(ctx: click.Context, _: click.Parameter, prefix: str) -> list[str]:
        try:
            return [each for each in candidates(ctx) if each.startswith(prefix)]
        except ApiError:
            return []

    return complete


def _cluster_names(ctx: click.Context, *kinds: str) -> list[str]:
    client = completion_session(ctx).client(0.0)
    found = cast(
        "dict[str, list[str]]", client.request("names", {}, COMPLETION_TIMEOUT)
    )
    return [name for kind in kinds for name in found.get(kind, ())]


complete_nodes = completer(lambda ctx: _cluster_names(ctx, "nodes"))
complete_resources = completer(lambda ctx: _cluster_names(ctx, "resources"))
complete_balancers = completer(lambda ctx: _cluster_names(ctx, "load_balancers"))
complete_names = completer(lambda ctx: _cluster_names(ctx, "nodes", "resources"))


def node_option(purpose: str) -> Decorator:
    """Return the option `--node`, with `purpose` as its help."""
    return click.option("--node", help=purpose, shell_complete=complete_nodes)


@completer
def complete_agents(_: click.Context) -> list[str]:
    """Complete the names of local agents, without the optional `ocf:`."""
    from clusterd.cli.local_agents import search_path  # noqa: PLC0415  # Slow import.
    from clusterd.host.agent_metadata import list_all_agents  # noqa: PLC0415

    # List the files: the daemon would run `meta-data` for every agent.
    return [str(each).removeprefix("ocf:") for each in list_all_agents(search_path(()))]


def completion_session(ctx: click.Context) -> Session:
    """Return a Session for shell completion, where options are not resolved yet."""
    path = ctx.params.get("socket_path")
    context = "" if path else default_context()
    return Session(socket_path=path or default_socket(), context=context)


def expiry_time(
    session: Session, duration: float | None, until: str | None
) -> float | None:
    """Return the Unix timestamp given by `--for` or `--until`, or None."""
    if duration is not None and until is not None:
        raise CommandLineError("--for and --until are mutually exclusive")
    if duration is not None:
        if not duration:
            raise CommandLineError("--for must be greater than 0")
        # The daemon measures the duration on its own clock.
        return duration + (
            session.status()["now_wall"] if session.context else now_wall()
        )
    if until is None:
        return None
    try:
        return parse_future(until, now_wall(), time.localtime)
    except ValueError as error:
        raise CommandLineError(f"--until: {error}") from None
