"""`clusterctl log` and `metrics`: print the local daemon's log or its metrics."""

import os
import shutil
from typing import TypedDict, cast

import click

from clusterd.cli.click_types import Command
from clusterd.cli.errors import api_error
from clusterd.cli.options import session_options
from clusterd.cli.session import Session

UNIT = "clusterd.service"


class MetricsDocument(TypedDict):
    """Metrics in the Prometheus text format."""

    text: str


@click.command(cls=Command)
@session_options("table", "json")
def metrics(session: Session) -> None:
    """Print this node's metrics in the Prometheus text format.

    To serve them for scraping, start the daemon with `--metrics HOST:PORT`.

    Examples:
      clusterctl metrics | grep resource_state
    """
    response = cast("MetricsDocument", session.query("metrics"))
    session.print_result(MetricsDocument, response, response["text"].rstrip("\n"))


@click.command(cls=Command)
@click.option(
    "-f", "--follow", is_flag=True, help="Keep printing new lines until Ctrl-C."
)
@click.option(
    "--since",
    metavar="TIME",
    help='Only lines since this time, such as "1 hour ago" or 06:00.',
)
@click.option(
    "--grep",
    "pattern",
    metavar="PATTERN",
    help="Show only log lines that match PATTERN.",
)
@click.option(
    "-n",
    "--lines",
    type=int,
    default=100,
    show_default=True,
    help="Number of most recent log lines to show.",
)
def log(since: str | None, pattern: str | None, lines: int, *, follow: bool) -> int:
    """Show the local daemon's log from the systemd journal.

    Use it for details from this node, or when the daemon does not run. For what
    happened in the whole cluster, use `history`, or `events` to follow it.

    Examples:
      clusterctl log -f
      clusterctl log --grep vip --since "1 hour ago"
    """
    program = shutil.which("journalctl")
    if program is None:
        hint = "the daemon logs to stderr; check where that is redirected"
        raise api_error("E-NO-JOURNAL", "this machine has no systemd journal", hint)
    command = [program, "--unit", UNIT, "--output", "short-iso", "--lines", str(lines)]
    command += ["--follow"] if follow else ["--no-pager"]
    command += [f"--since={since}"] if since else []
    command += [f"--grep={pattern}"] if pattern else []
    os.execv(program, command)  # noqa: S606  # Replaces this process.
