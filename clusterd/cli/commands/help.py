"""`clusterctl help`: explain a command, error code or exit code, without a daemon."""

import click

from clusterd.api.error_codes import ERROR_CODES
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command, command_hint
from clusterd.cli.errors import EXIT_MEANINGS, api_error


@click.command("help", cls=Command)
@click.argument("words", nargs=-1)
@click.pass_context
def help_(ctx: click.Context, words: tuple[str, ...]) -> None:
    """Explain a command, an error code or an exit code.

    Examples:
      clusterctl help
      clusterctl help resource create
      clusterctl help E-NOT-STAY
      clusterctl help 7
    """
    first = words[0] if words else ""
    if first in ERROR_CODES:
        click.echo(f"{first}: {ERROR_CODES[first]}")
    elif first.isdigit() and int(first) in EXIT_MEANINGS:
        click.echo(f"exit {first}: {EXIT_MEANINGS[Exit(int(first))]}")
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
