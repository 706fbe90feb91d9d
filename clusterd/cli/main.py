"""`clusterctl`: parse, dispatch, exit code."""

import os
import re
import signal
import sys
from collections.abc import Sequence
from typing import TypedDict

import click

from clusterd.api.client import LOCAL_DAEMON_HINT, ApiError
from clusterd.api.protocol import (
    SOCKET_PATH,
    Exit,
    Fault,
    FaultDocument,
    error_document,
)
from clusterd.cli.catalog import ALL, DAILY, NOUNS
from clusterd.cli.options import FORMATS, Duration, Globals
from clusterd.cli.render.fault import fault_text
from clusterd.cli.session import ReaderGone, Session, say
from clusterd.cli.verb import Noun, imported


class ErrorDocument(TypedDict):
    """What is said instead of an answer; `exit` is also how the program ends."""

    error: FaultDocument


class LazyGroup(Noun):
    """Knows its verbs by name and help; imports one only to run it."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return all verbs, the daily ones first."""
        return list(ALL)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return the verb, or None."""
        entry = ALL.get(cmd_name)
        if entry is None:
            return None
        return imported(entry.place)

    def format_commands(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """List the verbs without importing them."""
        for title, entries in (("Daily", DAILY), ("More", NOUNS)):
            with formatter.section(title):
                formatter.write_dl([(n, e.help) for n, e in entries.items()])


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--socket", "socket_path", metavar="PATH",
    help=f"The daemon's socket.  [env: CLUSTERD_SOCKET; default: {SOCKET_PATH}]",
)  # fmt: skip
@click.option(
    "--context", metavar="NAME",
    help="A cluster elsewhere; see `clusterctl context`.  [env: CLUSTERD_CONTEXT]",
)  # fmt: skip
@click.option("--timeout", type=Duration(), help="How long to wait for the daemon.")
@click.option("-o", "--output", type=click.Choice(FORMATS), help="How to print.")
@click.option("--no-color", is_flag=True, help="Never use colours.")
@click.pass_context
def clusterctl(
    ctx: click.Context,
    socket_path: str | None,
    context: str | None,
    timeout: float | None,
    output: str | None,
    *,
    no_color: bool,
) -> None:
    """Ask and steer the cluster through the daemon of this node.

    Examples:
      clusterctl status                    is everything fine?
      clusterctl explain vip               why is it there?
      clusterctl standby node1 --for 2h    empty a node for work on it
    """
    ctx.obj = Globals(
        socket_path=socket_path,
        context=context,
        timeout=timeout,
        output=output,
        no_color=no_color,
    )


def run(args: Sequence[str]) -> int:
    """Run one command line and return its exit code."""
    try:
        result = clusterctl.main(
            args=list(args), prog_name="clusterctl", standalone_mode=False
        )
    except ApiError as answer:
        return _tell(answer.fault, args)
    except click.Abort as abort:  # Its cause is Ctrl-C; a question has none.
        is_late = abort.__cause__ is not None
        say("interrupted (the cluster goes on)" if is_late else "nothing was changed")
        return int(Exit.INTERRUPTED)
    except click.exceptions.NoArgsIsHelpError as error:
        say(error.format_message())
        return int(Exit.USAGE)
    except click.ClickException as error:
        _tell_usage(error)
        return int(Exit.USAGE)
    return int(result) if isinstance(result, int) else int(Exit.DONE)


def _tell(fault: Fault, args: Sequence[str]) -> int:
    if fault.hint == LOCAL_DAEMON_HINT:
        from clusterd.cli.unreachable import explained  # noqa: PLC0415  # On failure.

        fault = explained(fault)
    say(fault_text(fault))
    form = _data_format(args)
    if form:
        document = ErrorDocument(error=error_document(fault))
        Session(output=form).data(ErrorDocument, document)
    return int(fault.exit)


def _data_format(args: Sequence[str]) -> str:
    """Return the format programs want, or nothing; the line may be a faulty one."""
    said = " ".join(args).replace("--output", "-o")
    return next((e for e in ("json", "yaml") if re.search(f"-o[ =]?{e}", said)), "")


def _tell_usage(error: click.ClickException) -> None:
    context = getattr(error, "ctx", None)
    hint = getattr(error, "hint", "")
    if context is not None and not hint:
        say(context.get_usage())
    path = context.command_path if context is not None else "clusterctl"
    # click sets choices below each other, with tabs.
    message = re.sub(r"\s*\n\t", " ", error.format_message().rstrip())
    say(f"Error [E-USAGE]: {message}   (exit {int(Exit.USAGE)})")
    say(f"  hint: {hint or f'{path} --help'}")


def main() -> None:
    """Entry point of the `clusterctl` program."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        # As Ctrl-C does: what was begun here is tidied up.
        signal.signal(number, signal.default_int_handler)
    try:
        code = run(sys.argv[1:])
        sys.stdout.flush()
    except (ReaderGone, BrokenPipeError):
        # Python flushes once more at exit, and must not complain about it.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        code = int(Exit.DONE)
    except KeyboardInterrupt:
        say("interrupted (the cluster goes on)")
        code = int(Exit.INTERRUPTED)
    sys.exit(code)


if __name__ == "__main__":
    main()
