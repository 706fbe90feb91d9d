"""`clusterctl cluster health` and `info`: list availability risks; show a summary."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.durations import format_span
from clusterd.cli.layout import Span, table
from clusterd.cli.options import DOCUMENT_FORMATS, session_options
from clusterd.cli.render.health import render_health
from clusterd.cli.session import Session
from clusterd.state.documents import HealthDocument

HEALTH_TIMEOUT = 5.0
"""Seconds; includes waiting for nodes that do not respond."""


class ClusterDocument(TypedDict):
    """A summary of the cluster, as seen by `node`."""

    cluster: str
    node: str
    members: list[str]
    votes: int
    may_fail: int
    coordinator: str | None
    term: int
    index: int
    config_version: int
    versions: list[str]


@click.command(cls=Command)
@session_options(*DOCUMENT_FORMATS, "tsv")
def health(session: Session) -> int:
    """Check all nodes for problems that put availability at risk.

    Checks network links, path MTU, clocks, votes, agents, fencing, versions,
    certificates, the disk and timing settings. Also works before the cluster is
    created. Exits with 2 if there are errors.

    Use it after setup and before maintenance. For resources and their failures, use
    `status`; for the cluster's name and size, `cluster info`.

    Examples:
      clusterctl cluster health
      clusterctl cluster health -o json
    """
    document = cast("HealthDocument", session.query("health", {}, HEALTH_TIMEOUT))
    if session.output == "tsv":
        session.print_tsv(document["checks"])
    elif session.is_data_output:
        session.print_document(HealthDocument, document)
    else:
        session.print_lines(render_health(document, session.width))
    is_bad = any(each["verdict"] == "error" for each in document["checks"])
    return Exit.NO if is_bad else Exit.DONE


@click.command(cls=Command)
@session_options(*DOCUMENT_FORMATS)
def info(session: Session) -> None:
    """Show the cluster's name, nodes, votes and configuration version.

    It checks nothing. For resources and their failures, use `status`; for risks to
    availability, `cluster health`.

    Examples:
      clusterctl cluster info
    """
    status = session.status()
    quorum, config = status["quorum"], status["config"]
    spare = (quorum["expected"] - 1) // 2
    facts: ClusterDocument = {
        "cluster": status["cluster"],
        "node": status["node"],
        "members": [each["name"] for each in status["nodes"]],
        "votes": quorum["expected"],
        "may_fail": spare,
        "coordinator": status["coordinator"],
        "term": status["term"],
        "index": status["index"],
        "config_version": config["version"],
        "versions": sorted({each["version"] for each in status["nodes"]}),
    }
    if session.is_data_output:
        session.print_document(ClusterDocument, facts)
        return
    since = min(each["since_wall"] for each in status["nodes"])
    rows = [
        ("cluster", status["cluster"]),
        (
            "members",
            ", ".join(f"{e['name']} ({e['address']})" for e in status["nodes"]),
        ),
        ("votes", f"{quorum['expected']}; tolerated failures: {spare}"),
        ("coordinator", f"{status['coordinator'] or 'none'} (term {status['term']})"),
        ("configuration", f"v{config['version']} by {config['author'] or 'unknown'}"),
        ("log", f"entry {status['index']}"),
        ("membership", f"unchanged for {format_span(status['now_wall'] - since)}"),
        ("version", ", ".join(sorted({e["version"] or "?" for e in status["nodes"]}))),
    ]
    session.print_lines(
        table(("", ""), [(Span(a), b) for a, b in rows], session.width)[1:]
    )
