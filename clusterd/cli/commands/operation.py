"""`clusterctl operation`: what is being done right now, and an end to it."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.commands.status import all_names, narrowed
from clusterd.cli.durations import short_text
from clusterd.cli.options import (
    FORMATS,
    complete_nodes,
    complete_resources,
    session_options,
)
from clusterd.cli.picture import Ink, Picture, Span, indented, line, table
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.state.documents import (
    HistoryDocument,
    OperationDocument,
    StatusDocument,
    UsageDocument,
)
from clusterd.state.views.incidents import entry_concerns


class OperationDetailDocument(OperationDocument):
    """An operation under way: what was decided when it was, and what it uses now."""

    decided: list[str]
    usage: list[UsageDocument]


class CancelDocument(TypedDict):
    """The operations that were ended."""

    cancelled: list[str]


@click.group(cls=Noun)
def operation() -> None:
    """Look at the operations under way, and end one that hangs.

    Examples:
      clusterctl operation list
      clusterctl operation show db
      clusterctl operation cancel db
    """


@operation.command("list")
@session_options(*FORMATS)
def list_operations(session: Session) -> int:
    """List what nodes were told to do and have not answered yet.

    Examples:
      clusterctl operation list
      clusterctl operation list -o json
    """
    document = cast("StatusDocument", session.ask("status"))
    found = document["operations"]
    if session.is_data:
        session.items(OperationDocument, found)
    elif not found:
        session.say("nothing is under way")
    else:
        now = document["now_wall"]
        rows = [
            (
                f"{each['operation']} {each['resource']}",
                each["node"],
                short_text(now - each["since_wall"]) if each["since_wall"] else "",
                short_text(each["timeout"]),
                each["transition"],
            )
            for each in found
        ]
        header = ("OPERATION", "ON", "FOR", "AT MOST", "TRANSITION")
        session.draw(table(header, rows, session.width))
    return int(Exit.DONE)


@operation.command()
@click.argument("resource", shell_complete=complete_resources)
@session_options(*FORMATS)
def show(session: Session, resource: str) -> int:
    """Show what is being done with RESOURCE, why, and which processes do it.

    Exit code 2: nothing is.

    Examples:
      clusterctl operation show db
    """
    document = cast("StatusDocument", session.ask("status"))
    known = {each["id"] for each in document["operations"]}
    names = {resource}
    if resource not in known:  # What `-o json` tells is as good as a name.
        names = {e.partition(":")[0] for e in all_names(narrowed(document, [resource]))}
    found = [
        each
        for each in document["operations"]
        if not names.isdisjoint({each["id"], each["resource"].partition(":")[0]})
    ]
    details = _details(session, found) if found else []
    if session.is_data:
        session.items(OperationDetailDocument, details)
    elif not details:
        session.say(f"nothing is under way with {resource}")
    for each in details if not session.is_data else ():
        session.draw(_detail_picture(each, document["now_wall"], session.width))
    return int(Exit.DONE if details else Exit.NO)


def _details(
    session: Session, operations: list[OperationDocument]
) -> list[OperationDetailDocument]:
    told = cast("dict[str, list[HistoryDocument]]", session.ask("history"))["entries"]
    used = cast("dict[str, list[UsageDocument]]", session.ask("usage"))["usage"]
    return [
        {
            **each,
            "decided": [
                entry["text"]
                for entry in told
                if entry["kind"] == "decided"
                and entry["transition"] == each["transition"]
                and entry_concerns(entry, frozenset({each["resource"]}))
            ],
            "usage": [
                usage
                for usage in used
                if (usage["node"], usage["instance"])
                == (each["node"], each["resource"])
            ],
        }
        for each in operations
    ]


def _detail_picture(each: OperationDetailDocument, now: float, width: int) -> Picture:
    since = each["since_wall"]
    under_way = f"{short_text(now - since)}, " if since is not None else ""
    rows = [
        ("under way", f"{under_way}at most {short_text(each['timeout'])}"),
        *(("decided", told) for told in each["decided"]),
        ("transition", each["transition"]),
        ("processes", ", ".join(str(p) for u in each["usage"] for p in u["pids"])),
    ]
    head = line(
        Span(f"{each['operation']} {each['resource']}", Ink.BOLD), f" on {each['node']}"
    )
    shown = [(Span(name), value) for name, value in rows if value]
    return (head, *indented(table(("", ""), shown, width - 2)[1:]))


@operation.command()
@click.argument("resource", shell_complete=complete_resources)
@click.option("--node", help="Only on this node.", shell_complete=complete_nodes)
@session_options()
def cancel(session: Session, resource: str, node: str | None) -> int:
    """Kill the agents that work on RESOURCE now: the operation has failed.

    What follows is what follows any failure: after a start another node is tried,
    after a stop its processes are killed.

    Examples:
      clusterctl operation cancel db
    """
    asked = {"resource": resource, "node": node}
    answer = cast("CancelDocument", session.change("operation-cancel", asked))
    if session.is_data:
        session.data(CancelDocument, answer)
    else:
        session.write("\n".join(f"cancelled: {each}" for each in answer["cancelled"]))
    return int(Exit.DONE)
