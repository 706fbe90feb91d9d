"""The options commands share, so that each means the same everywhere."""

import functools
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias, TypeVar

import click
from click.shell_completion import CompletionItem

from clusterd.api.client import ApiError
from clusterd.api.protocol import SOCKET_PATH, Exit, Json
from clusterd.cli import chosen_context
from clusterd.cli.durations import parse_duration
from clusterd.cli.session import Session, wants_colour
from clusterd.cli.verb import Optional

T = TypeVar("T")
Function: TypeAlias = Callable[..., T]
COMPLETION_SECONDS = 0.1
FORMATS = ("table", "wide", "json", "yaml", "tsv", "name")
WHOLE = ("table", "wide", "json", "yaml")
"""Of an answer that is neither a list nor has a name."""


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
class Globals:
    """The shared options as given before the verb; None: not given there."""

    socket_path: str | None = None
    context: str | None = None
    timeout: float | None = None
    output: str | None = None
    no_color: bool = False


def session_options(
    *formats: str,
) -> Callable[[Function[T]], Function[T]]:
    """Add `-o`, `--timeout`, `--socket`, `--no-color`; pass on a Session first."""
    allowed = formats or ("table", "json", "yaml")

    def decorate(function: Function[T]) -> Function[T]:
        @functools.wraps(function)
        def wrapper(
            *,
            socket_path: str | None,
            timeout: float | None,
            output: str | None,
            no_color: bool,
            **rest: object,
        ) -> T:
            before = click.get_current_context().find_root().obj or Globals()
            if output is None and before.output in allowed:
                output = before.output
            path = socket_path or before.socket_path
            session = Session(
                socket_path=path or default_socket(),
                context="" if path else before.context or default_context(),
                timeout=timeout or before.timeout,
                output=output or allowed[0],
                is_coloured=wants_colour(refused=no_color or before.no_color),
            )
            return function(session, **rest)

        return _shared(wrapper, allowed)

    return decorate


def _shared(function: Function[T], formats: tuple[str, ...]) -> Function[T]:
    kinds = click.Choice(formats)
    function = click.option("--no-color", is_flag=True, help="Never use colours.")(
        function
    )
    function = click.option(
        "--socket",
        "socket_path",
        metavar="PATH",
        help="The daemon's socket.  [env: CLUSTERD_SOCKET]",
    )(function)
    function = click.option(
        "--timeout", type=Duration(), help="How long to wait for the daemon."
    )(function)
    return click.option("-o", "--output", type=kinds, help="How to print the answer.")(
        function
    )


def default_socket() -> str:
    """Return the daemon's socket: from the environment, else the usual place."""
    return os.environ.get("CLUSTERD_SOCKET") or SOCKET_PATH


def default_context() -> str:
    """Return the cluster elsewhere that is meant; empty: this machine's daemon."""
    if os.environ.get("CLUSTERD_SOCKET"):
        return ""
    return os.environ.get(chosen_context.VARIABLE) or chosen_context.chosen()


def changing_options(function: Function[T]) -> Function[T]:
    """Add what every changing command takes."""
    function = click.option(
        "--no-wait",
        is_flag=True,
        help="Return as soon as the change is committed (default in scripts).",
    )(function)
    function = click.option(
        "--wait",
        "wait_for",
        cls=Optional,
        bare="10min",
        type=Duration(),
        help="Wait until the cluster has settled (default on a terminal), for at"
        " most 10min or --wait=DURATION.",
    )(function)
    function = click.option(
        "--request-id",
        metavar="ID",
        help="Your name for this change: asked again with it, nothing is done twice.",
    )(function)
    function = click.option("-y", "--yes", is_flag=True, help="Do not ask.")(function)
    return click.option(
        "--dry-run", is_flag=True, help="Only show what would happen (exit 10 or 0)."
    )(function)


def message_option(function: Function[T]) -> Function[T]:
    """Add `-m`: why, for whoever reads `status` next."""
    return click.option(
        "-m", "--message", metavar="TEXT", default="", help="Why; shown in `status`."
    )(function)


def until_options(function: Function[T]) -> Function[T]:
    """Add `--for` and `--until`: when it ends by itself."""
    function = click.option(
        "--until", metavar="TIME", help="When it ends by itself, such as 06:00."
    )(function)
    return click.option(
        "--for",
        "lasting",
        type=Duration(),
        help="How long it lasts, such as 2h; then it ends by itself.",
    )(function)


def complete_nodes(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    """Return the names of nodes that begin so."""
    return _names(ctx, ("nodes",), begun)


def complete_resources(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    """Return the names of resources that begin so."""
    return _names(ctx, ("resources",), begun)


def complete_names(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    """Return the names of nodes and resources that begin so."""
    return _names(ctx, ("nodes", "resources"), begun)


def complete_agents(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    """Return the agents of this machine that begin so; `ocf:` may be left out."""
    from clusterd.cli.agents_here import folders_of  # noqa: PLC0415  # Only for this.
    from clusterd.host.agent_metadata import list_all_agents  # noqa: PLC0415

    del ctx  # Files tell it; the daemon would ask each agent what it is.
    short = [str(each).removeprefix("ocf:") for each in list_all_agents(folders_of(()))]
    return [CompletionItem(each) for each in short if each.startswith(begun)]


def _names(
    ctx: click.Context, kinds: tuple[str, ...], begun: str
) -> list[CompletionItem]:
    found = _asked(ctx, "names")
    names = [name for kind in kinds for name in _texts(found.get(kind))]
    return [CompletionItem(name) for name in names if name.startswith(begun)]


def _asked(ctx: click.Context, verb: str) -> dict[str, Json]:
    """Return an answer, or nothing: a key press is no moment for complaints."""
    client = completing_session(ctx).client(0.0)
    try:
        data = client.request(verb, {}, COMPLETION_SECONDS)
    except ApiError:
        return {}
    return data if isinstance(data, dict) else {}


def completing_session(ctx: click.Context) -> Session:
    """Return whom to ask for names while a command line is typed."""
    path = ctx.params.get("socket_path")
    context = "" if path else default_context()
    return Session(socket_path=path or default_socket(), context=context)


def _texts(value: object) -> list[str]:
    return [e for e in value if isinstance(e, str)] if isinstance(value, list) else []


class UsageFault(click.UsageError):
    """A command line that makes no sense; exits 64 as all usage errors here."""

    exit_code = int(Exit.USAGE)
