"""Entry point of `clusterctl`: dispatch commands and map errors to exit codes."""

import gc
import re
import signal
import sys
from collections.abc import Sequence
from typing import Any, TypedDict

import click

from clusterd import __version__
from clusterd.api.client import LOCAL_DAEMON_HINT, ApiError
from clusterd.api.protocol import (
    SOCKET_PATH,
    Exit,
    Fault,
    FaultDocument,
    error_document,
)
from clusterd.cli.catalog import ALL_COMMANDS, SECTIONS
from clusterd.cli.click_types import Group, load_command
from clusterd.cli.errors import format_error
from clusterd.cli.options import (
    FORMATS,
    GlobalOptions,
    no_color_option,
    output_option,
    timeout_option,
)
from clusterd.cli.session import Session, inform

_GC_THRESHOLD = 50_000
"""Allocations between garbage collections. Most commands end before the first."""


class ErrorDocument(TypedDict):
    """An error, printed instead of the result. `exit` is the exit code."""

    error: FaultDocument


class LazyGroup(Group):
    """The root command group; it imports a command only to run it."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return all command names, the common ones first."""
        return list(ALL_COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import and return the command, or None."""
        entry = ALL_COMMANDS.get(cmd_name)
        return load_command(entry[0]) if entry else None

    def format_commands(
        self, ctx: click.Context, formatter: click.HelpFormatter
    ) -> None:
        """List the commands without importing them."""
        for title, entries in SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(n, text) for n, (_, text) in entries.items()])


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--socket", "socket_path", metavar="PATH",
    help="Path of the daemon's API socket.  [env: CLUSTERD_SOCKET; default:"
    f" {SOCKET_PATH}]",
)  # fmt: skip
@click.option(
    "--context", metavar="NAME",
    help="Remote cluster to use; see `clusterctl context`.  [env: CLUSTERD_CONTEXT]",
)  # fmt: skip
@timeout_option
@output_option(FORMATS)
@no_color_option
@click.version_option(
    __version__, message="%(prog)s %(version)s",
    help="Print the version of clusterctl; `version` also asks the daemon.",
)  # fmt: skip
@click.pass_context
def clusterctl(ctx: click.Context, /, **options: Any) -> None:
    """Inspect and manage a clusterd cluster.

    Examples:
      clusterctl status                    check the cluster
      clusterctl explain vip               explain where a resource runs
      clusterctl standby node1 --for 2h    drain a node for two hours
    """
    ctx.obj = GlobalOptions(**options)


def run(args: Sequence[str]) -> int:
    """Run one command line and return its exit code."""
    try:
        result = clusterctl.main(
            args=list(args), prog_name="clusterctl", standalone_mode=False
        )
    except ApiError as error:
        return _report_error(error.fault, args)
    except click.Abort as abort:  # Ctrl-C sets a cause; a declined prompt does not.
        is_interrupt = abort.__cause__ is not None
        inform(
            "interrupted (cluster operations continue)"
            if is_interrupt
            else "nothing was changed"
        )
        return int(Exit.INTERRUPTED)
    except click.exceptions.NoArgsIsHelpError as error:
        inform(error.format_message())
        return int(Exit.USAGE)
    except click.ClickException as error:
        _report_usage_error(error)
        return int(Exit.USAGE)
    return int(result or Exit.DONE)  # A command that cannot fail returns None.


def _report_error(error: Fault, args: Sequence[str]) -> int:
    if error.hint == LOCAL_DAEMON_HINT:
        from clusterd.cli.service_state import add_service_state  # noqa: PLC0415  # Only on errors.

        error = add_service_state(error)
    inform(format_error(error))
    output = _requested_format(args)
    if output:
        document = ErrorDocument(error=error_document(error))
        Session(output=output).print_document(ErrorDocument, document)
    return int(error.exit)


def _requested_format(args: Sequence[str]) -> str:
    """Return `json` or `yaml` if requested, even on an invalid command line."""
    command_line = " ".join(args).replace("--output", "-o")
    return next(
        (e for e in ("json", "yaml") if re.search(f"-o[ =]?{e}", command_line)), ""
    )


def _report_usage_error(error: click.ClickException) -> None:
    context = getattr(error, "ctx", None)
    hint = getattr(error, "hint", "")
    if context is not None and not hint:
        inform(context.get_usage())
    path = context.command_path if context is not None else "clusterctl"
    # click prints choices on separate lines, indented with tabs.
    message = re.sub(r"\s*\n\t", " ", error.format_message().rstrip())
    inform(f"Error [E-USAGE]: {message}   (exit {int(Exit.USAGE)})")
    inform(f"  hint: {hint or f'{path} --help'}")


def main() -> None:
    """Entry point of the `clusterctl` program."""
    gc.set_threshold(_GC_THRESHOLD)
    for number in (signal.SIGTERM, signal.SIGHUP):
        # Treat these like Ctrl-C, so that cleanup code runs.
        signal.signal(number, signal.default_int_handler)
    try:
        code = run(sys.argv[1:])
    except KeyboardInterrupt:
        inform("interrupted (cluster operations continue)")
        code = int(Exit.INTERRUPTED)
    gc.freeze()  # Spares the collections at exit.
    sys.exit(code)


if __name__ == "__main__":
    main()
