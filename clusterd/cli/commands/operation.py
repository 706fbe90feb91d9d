"""`clusterctl operation`: list, show and cancel running resource agent operations."""

from typing import cast

import click

from clusterd.api.protocol import Exit
from clusterd.api.responses import CancelDocument
from clusterd.cli.click_types import Group
from clusterd.cli.commands.status import all_names, filter_status
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.durations import format_seconds
from clusterd.cli.layout import Lines, Span, Style, indented, line, table
from clusterd.cli.options import (
    FORMATS,
    complete_resources,
    node_option,
    session_options,
)
from clusterd.cli.render.waits import render_waits
from clusterd.cli.session import Session
from clusterd.state.documents import HistoryDocument, OperationDocument, UsageDocument
from clusterd.views.incidents import entry_concerns


class OperationDetailDocument(OperationDocument):
    """A running operation, with the decisions behind it and its resource usage."""

    decided: list[str]
    usage: list[UsageDocument]


@click.group(cls=Group)
def operation() -> None:
    """Show running operations, or cancel one that hangs.

    Examples:
      clusterctl operation list
      clusterctl operation show db
      clusterctl operation cancel db
    """


@operation.command("list")
@session_options(*FORMATS)
def list_operations(session: Session) -> None:
    """List the operations that were sent to nodes and have not finished.

    Examples:
      clusterctl operation list
      clusterctl operation list -o json
    """
    document = session.status()
    found = document["operations"]
    if session.is_data_output:
        session.print_list(OperationDocument, found)
    elif not found:
        session.inform("no operations are running")
    else:
        now = document["now_wall"]
        rows = [
            (
                f"{each['operation']} {each['resource']}",
                each["node"],
                format_seconds(now - each["since_wall"]) if each["since_wall"] else "",
                format_seconds(each["timeout"]),
                each["transition"],
            )
            for each in found
        ]
        header = ("OPERATION", "ON", "ELAPSED", "TIMEOUT", "TRANSITION")
        waits = render_waits(found, session.width)
        session.print_lines((*table(header, rows, session.width), *waits))


@operation.command()
@click.argument("resource", shell_complete=complete_resources)
@session_options(*FORMATS)
def show(session: Session, resource: str) -> int:
    """Show the running operations of RESOURCE and why each was scheduled.

    Also lists the resource's process IDs. Exits with 2 if no operation is running.

    Examples:
      clusterctl operation show db
    """
    document = session.status()
    known = {each["id"] for each in document["operations"]}
    names = {resource}
    if resource not in known:  # An operation ID is also accepted.
        names = {
            e.partition(":")[0] for e in all_names(filter_status(document, [resource]))
        }
    found = [
        each
        for each in document["operations"]
        if not names.isdisjoint({each["id"], each["resource"].partition(":")[0]})
    ]
    details = _details(session, found) if found else []
    if session.is_data_output:
        session.print_list(OperationDetailDocument, details)
    elif not details:
        session.inform(f"no operations are running for {resource}")
    for each in details if not session.is_data_output else ():
        session.print_lines(_render_detail(each, document["now_wall"], session.width))
    return Exit.DONE if details else Exit.NO


def _details(
    session: Session, operations: list[OperationDocument]
) -> list[OperationDetailDocument]:
    entries: list[HistoryDocument] = session.query_list("history", "entries")
    nodes = sorted({each["node"] for each in operations})
    usages: list[UsageDocument] = session.query_list(
        "usage", "usage", {"nodes": [*nodes]}
    )
    return [
        {
            **each,
            "decided": [
                entry["text"]
                for entry in entries
                if entry["kind"] == "decided"
                and entry["transition"] == each["transition"]
                and entry_concerns(entry, frozenset({each["resource"]}))
            ],
            "usage": [
                usage
                for usage in usages
                if (usage["node"], usage["instance"])
                == (each["node"], each["resource"])
            ],
        }
        for each in operations
    ]


def _render_detail(detail: OperationDetailDocument, now: float, width: int) -> Lines:
    since = detail["since_wall"]
    elapsed = f"{format_seconds(now - since)}, " if since is not None else ""
    rows = [
        ("elapsed", f"{elapsed}timeout {format_seconds(detail['timeout'])}"),
        ("waits for", detail.get("waits_for", "")),
        *(("decision", decision) for decision in detail["decided"]),
        ("transition", detail["transition"]),
        ("processes", ", ".join(str(p) for u in detail["usage"] for p in u["pids"])),
    ]
    head = line(
        Span(f"{detail['operation']} {detail['resource']}", Style.BOLD),
        f" on {detail['node']}",
    )
    shown = [(Span(name), value) for name, value in rows if value]
    return (head, *indented(table(("", ""), shown, width - 2)[1:]))


@operation.command()
@click.argument("resource", shell_complete=complete_resources)
@node_option("Cancel only on the given node.")
@session_options()
@direct_change("cancel the running operations of {resource}")
def cancel(session: Session, resource: str, node: str | None) -> None:
    """Cancel running operations of RESOURCE: kill the agent and record a failure.

    Normal failure handling follows: after a cancelled start, another node is tried;
    after a cancelled stop, the resource's processes are killed. If the failure may
    get the node fenced, a remote user needs role admin.

    Examples:
      clusterctl operation cancel db
    """
    args = {"resource": resource, "node": node}
    response = cast("CancelDocument", session.change("operation-cancel", args))
    text = "\n".join(f"cancelled: {each}" for each in response["cancelled"])
    session.print_result(CancelDocument, response, text)
