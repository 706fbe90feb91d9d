"""`clusterctl help`, `version` and `completion`: about clusterctl itself."""

import platform
from typing import TypedDict, cast

import click
from click.shell_completion import get_completion_class

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.error_codes import ERROR_CODES
from clusterd.api.protocol import PROTOCOL, Exit, Json
from clusterd.api.responses import DaemonDocument, ProgramDocument
from clusterd.cli.click_types import Command, command_hint
from clusterd.cli.errors import EXIT_MEANINGS, api_error
from clusterd.cli.options import DOCUMENT_FORMATS, session_options
from clusterd.cli.session import Session
from clusterd.host.build import LOADED_BUILD

_SHELLS = ("bash", "fish", "zsh")
_BASH_PRELUDE = "COMP_WORDBREAKS=${COMP_WORDBREAKS//:}\n"
"""Stops bash from splitting names such as `clusterd:VIP` at the colon."""


class VersionsDocument(TypedDict):
    """The client and daemon versions. `daemon` is null if it is unreachable."""

    clusterctl: ProgramDocument
    daemon: DaemonDocument | None


@click.command("help", cls=Command)
@click.argument("words", nargs=-1)
@click.pass_context
def help_(ctx: click.Context, words: tuple[str, ...]) -> None:
    """Explain a command, a problem in `status`, an error code or an exit code.

    `help problems` lists the kinds of problem with their typical text. Add a line
    from `status`, or some words, to see what that problem means and what to do next.
    No daemon is needed.

    Examples:
      clusterctl help
      clusterctl help resource create
      clusterctl help problems
      clusterctl help problems 'web is blocked on node1'
      clusterctl help no-quorum
      clusterctl help E-NOT-STAY
      clusterctl help 7
    """
    from clusterd.cli import problem_entries, problem_help  # noqa: PLC0415  # Only `help` needs them.

    first = words[0] if words else ""
    if first in ERROR_CODES:
        click.echo(f"{first}: {ERROR_CODES[first]}")
    elif first.isdigit() and int(first) in EXIT_MEANINGS:
        click.echo(f"exit {first}: {EXIT_MEANINGS[Exit(int(first))]}")
    elif first == "problems":
        click.echo(problem_help.problems_help(" ".join(words[1:])))
    elif first in problem_entries.ENTRIES:
        click.echo(problem_help.entry_help(problem_entries.ENTRIES[first]))
    else:
        click.echo(_command_help(ctx.find_root(), words))


def _command_help(context: click.Context, words: tuple[str, ...]) -> str:
    """Return the help of the command that `words` names. Raises ApiError."""
    for word in words:
        command = context.command
        subcommand = (
            command.get_command(context, word)
            if isinstance(command, click.Group)
            else None
        )
        if subcommand is None:
            text = f'unknown help topic "{word}"'
            raise api_error("E-USAGE", text, command_hint(context, word), Exit.USAGE)
        context = click.Context(subcommand, info_name=word, parent=context)
    return context.get_help()


@click.command(cls=Command)
@session_options(*DOCUMENT_FORMATS)
def version(session: Session) -> None:
    """Print the versions of clusterctl and of the local daemon.

    Examples:
      clusterctl version
      clusterctl version -o json
    """
    daemon: Json
    try:
        daemon = session.query("version")
    except ApiError:
        daemon = None  # Not an error: the client version can still be printed.
    if session.is_data_output:
        own = ProgramDocument(
            version=__version__, protocol=PROTOCOL, build=LOADED_BUILD
        )
        remote = cast("DaemonDocument | None", daemon)
        session.print_document(VersionsDocument, {"clusterctl": own, "daemon": remote})
        return
    session.write(f"clusterctl {LOADED_BUILD} (Python {platform.python_version()})")
    if isinstance(daemon, dict):
        where = f" on {daemon['node']}" if daemon.get("node") else ""
        session.write(f"clusterd   {daemon.get('build') or daemon['version']}{where}")
    else:
        session.write("clusterd   not reachable")


@click.command(cls=Command)
@click.argument("shell", type=click.Choice(_SHELLS))
def completion(shell: str) -> None:
    """Print the completion script for bash, fish or zsh.

    Examples:
      source <(clusterctl completion bash)
      clusterctl completion fish | source
    """
    Session().write(completion_script(shell))


def completion_script(shell: str) -> str:
    """Return the completion script for one of the supported shells."""
    kind = get_completion_class(shell)
    assert kind is not None, "click supports every shell in _SHELLS"
    # The script only names the program, which it calls for the candidates.
    script = kind(click.Command("clusterctl"), {}, "clusterctl", "_CLUSTERCTL_COMPLETE")
    # script.source() would start bash just to warn about old versions.
    text = script.source_template % script.source_vars()
    if shell == "bash":
        text = _BASH_PRELUDE + text
    return text.rstrip("\n")
