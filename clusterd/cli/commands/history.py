"""`clusterctl history`, `events`, `log` and `metrics`: what has happened so far."""

import os
import re
import shutil
import time
from functools import partial
from typing import TypedDict, cast

import click

from clusterd.api.protocol import TIMEOUT, Exit, Json
from clusterd.api.responses import MetricsDocument
from clusterd.cli.click_types import Command, DefaultGroup
from clusterd.cli.commands.status import all_names, filter_status
from clusterd.cli.durations import parse_past
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.options import (
    FORMATS,
    complete_names,
    complete_resources,
    node_option,
    saved_option,
    session_options,
)
from clusterd.cli.render.history import render_entry, render_incident, render_incidents
from clusterd.cli.session import Session, now_wall
from clusterd.state.documents import HistoryDocument, IncidentDocument
from clusterd.views.alerts.messages import is_position_entry
from clusterd.views.incidents import incident_concerns, incidents

HISTORY_MAX = 500
"""The number of history entries that the cluster keeps."""
UNITS = ("clusterd.service", "clusterd-guard.service")
_since_option = click.option(
    "--since", metavar="TIME",
    help="Begin at a time of day (06:00), or this long ago (2h).",
)  # fmt: skip


class TransitionDifferenceDocument(TypedDict):
    """The differences between the scheduler inputs of two transitions."""

    old: str
    new: str
    differences: list[str]


class EventDocument(TypedDict):
    """One line of `clusterctl events`."""

    event: HistoryDocument


@click.group(cls=DefaultGroup)
def history() -> None:
    """Show past incidents, such as failures and moves, with their effects.

    Start here to learn what happened and why. `events` prints the same entries one by
    one and can follow them; `log` shows the messages of this node's daemon.

    `history NAME` is short for `history list NAME`.

    Examples:
      clusterctl history
      clusterctl history vip --since 1d
      clusterctl history show 66
    """


@history.command("list")
@click.argument("names", nargs=-1, shell_complete=complete_names)
@_since_option
@click.option(
    "--limit", type=click.IntRange(1, HISTORY_MAX), default=20, show_default=True,
    help="Number of most recent incidents to show.",
)  # fmt: skip
@session_options(*FORMATS)
def list_incidents(
    session: Session, names: tuple[str, ...], since: str | None, limit: int
) -> None:
    """List all incidents, or those of the named nodes and resources.

    Examples:
      clusterctl history list --since 06:00
      clusterctl history list vip node2 -o json
    """
    begin = _parse_since(since)
    wanted = _expand_names(session, names)
    found = [
        each
        for each in _incidents(session)
        if each["at_wall"] + each["seconds"] >= begin
        and (not wanted or incident_concerns(each, wanted))
    ][-limit:]
    render = partial(
        render_incidents, found, wanted, now_wall(), time.localtime, session.width
    )
    empty = "no incidents found"
    session.print_items(IncidentDocument, found, render, empty)


def _parse_since(since: str | None) -> float:
    if since is None:
        return 0.0
    try:
        return parse_past(since, now_wall(), time.localtime)
    except ValueError as error:
        raise CommandLineError(str(error)) from None


def _expand_names(session: Session, names: tuple[str, ...]) -> frozenset[str]:
    """Return the names and those of their members. Raises ApiError."""
    if not names:
        return frozenset()
    document = session.status()
    known = all_names(document)
    for each in names:
        if re.fullmatch(r"\d+(-\d+)?", each) and each not in known:
            text, hint = (
                f'no node or resource "{each}"',
                f"clusterctl history show {each}",
            )
            raise api_error("E-UNKNOWN", text, hint, Exit.NOT_FOUND)
    inner = all_names(filter_status(document, names))
    return frozenset((*inner, *(each.partition(":")[0] for each in inner)))


def _incidents(session: Session) -> list[IncidentDocument]:
    entries = session.query_list("history", "entries", {"limit": HISTORY_MAX})
    return incidents(entries, session.status())


@history.command()
@click.argument("name", metavar="ID")
@session_options(*FORMATS)
def show(session: Session, name: str) -> None:
    """Show one incident in full. ID is an incident ID or a transition ID.

    Examples:
      clusterctl history show 66
      clusterctl history show 2-17
    """
    known = _incidents(session)
    found = next((each for each in known if _has_id(each, name)), None)
    if found is None:
        kept = "the history is empty"
        if known:
            kept = f"available: {known[0]['id']} to {known[-1]['id']}"
        text, hint = f"no incident {name}; {kept}", "clusterctl history"
        raise api_error("E-UNKNOWN-INCIDENT", text, hint, Exit.NOT_FOUND)
    session.print_result(
        IncidentDocument, found, render_incident(found, time.localtime, session.width)
    )


def _has_id(incident: IncidentDocument, name: str) -> bool:
    return name in incident["transitions"] or any(
        str(each["index"]) == name for each in incident["entries"]
    )


@history.command()
@click.argument("old")
@click.argument("new")
@saved_option
@session_options()
def diff(session: Session, old: str, new: str, saved: str | None) -> int:
    """Compare the scheduler inputs of two transitions; exit 10 if they differ.

    Run this on the node that was the coordinator (Raft leader) at the time.
    `clusterctl history show` prints transition IDs.

    Examples:
      clusterctl history diff 2-16 2-17
    """
    # Deferred: these load the scheduler.
    from clusterd.cli.replay import load_saved_input  # noqa: PLC0415
    from clusterd.views.differences import differences  # noqa: PLC0415

    states = [load_saved_input(each, saved).state for each in (old, new)]
    found = differences(*states)
    document = TransitionDifferenceDocument(old=old, new=new, differences=found)
    text = "\n".join(found) or "no differences"
    session.print_result(TransitionDifferenceDocument, document, text)
    return Exit.DIFFERS if found else Exit.DONE


@click.command(cls=Command)
@click.option(
    "-f", "--follow", is_flag=True, help="Keep printing new events until Ctrl-C."
)
@_since_option
@click.option(
    "--since-index", type=int, help="Only events after the given Raft log index."
)
@click.option(
    "--resource",
    shell_complete=complete_resources,
    help="Only events of the given resource.",
)
@node_option("Only events of the given node.")
@session_options("table", "json")
def events(
    session: Session,
    since: str | None,
    since_index: int | None,
    resource: str | None,
    node: str | None,
    *,
    follow: bool,
) -> None:
    """Print past cluster events, or stream new ones; -o json prints one per line.

    Use it to watch the cluster or to feed a program. `history` groups the same events
    into incidents; `log` shows the messages of this node's daemon.

    Examples:
      clusterctl events --since 1h
      clusterctl events -f
      clusterctl events -f --resource vip -o json
    """
    args: dict[str, Json] = {
        "follow": follow,
        "since_wall": _parse_since(since),
        "since_index": since_index,
        "resource": resource,
        "node": node,
    }
    limit = session.timeout or TIMEOUT
    width = session.width if session.is_interactive else None  # Do not wrap in a pipe.
    with session.stream("events", args, limit, endless=follow) as stream:
        for event in stream:
            entry = cast("HistoryDocument", event)
            if session.output == "json":
                session.print_json_line(EventDocument, {"event": entry})
            elif not is_position_entry(entry):
                session.print_lines(render_entry(entry, time.localtime, width))
            if not session.has_reader:
                break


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
    command = [program, *(word for each in UNITS for word in ("--unit", each))]
    command += ["--output", "short-iso", "--lines", str(lines)]
    command += ["--follow"] if follow else ["--no-pager"]
    command += [f"--since={since}"] if since else []
    command += [f"--grep={pattern}"] if pattern else []
    os.execv(program, command)  # noqa: S606  # Replaces this process.
