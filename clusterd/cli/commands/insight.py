"""`clusterctl metrics` and `log`: what else the daemon tells."""

import os
import shutil
from typing import TypedDict, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.options import session_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb

UNIT = "clusterd.service"


class MetricsDocument(TypedDict):
    """Metrics in the text format of Prometheus."""

    text: str


@click.command(cls=Verb)
@session_options("table", "json")
def metrics(session: Session) -> int:
    """Print the metrics of this node in the text format of Prometheus.

    To have them scraped, start the daemon with `--metrics HOST:PORT`.

    Examples:
      clusterctl metrics | grep resource_state
    """
    answer = cast("MetricsDocument", session.ask("metrics"))
    if session.is_data:
        session.data(MetricsDocument, answer)
    else:
        session.write(answer["text"].rstrip("\n"))
    return int(Exit.DONE)


@click.command(cls=Verb)
@click.option("-f", "--follow", is_flag=True, help="Go on; Ctrl-C ends.")
@click.option("--since", metavar="TIME", help='Such as "1 hour ago" or 06:00.')
@click.option("--grep", "pattern", metavar="PATTERN", help="Only lines that match.")
@click.option("-n", "--lines", type=int, default=100, show_default=True)
def log(since: str | None, pattern: str | None, lines: int, *, follow: bool) -> int:
    """Show the log of this node's daemon, from the journal.

    Examples:
      clusterctl log -f
      clusterctl log --grep vip --since "1 hour ago"
    """
    program = shutil.which("journalctl")
    if program is None:
        raise ApiError(
            Fault(
                code="E-NO-JOURNAL",
                text="this machine has no systemd journal",
                hint="the daemon writes to its standard error: look where that goes",
            )
        )
    words = [program, "--unit", UNIT, "--output", "short-iso", "--lines", str(lines)]
    words += ["--follow"] if follow else ["--no-pager"]
    words += [f"--since={since}"] if since else []
    words += [f"--grep={pattern}"] if pattern else []
    os.execv(program, words)  # noqa: S606  # From here on it is journalctl.
