"""`clusterctl ticket`: grant and revoke multi-site tickets."""

from typing import TypedDict, Unpack

import click

from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.options import (
    FORMATS,
    change_command,
    completer,
    completion_session,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.config.editing.constraints import list_constraints
from clusterd.config.editing.document import EditError


class TicketDocument(TypedDict):
    """A ticket, its state (`granted`, `standby` or `revoked`) and its constraints."""

    name: str
    state: str
    constraints: list[str]


@click.group(cls=Group)
def ticket() -> None:
    """Manage tickets, which decide at which site resources may run.

    At most one site may hold a ticket. Tickets are never handed over automatically:
    revoke the ticket at one site, wait until its resources have stopped, then grant it
    at the other. Ticket constraints define which resources need a ticket.

    Examples:
      clusterctl constraint set ticket ticket=payroll db / api
      clusterctl ticket revoke payroll --wait
      clusterctl ticket grant payroll
    """


def _fetch_tickets(session: Session) -> list[TicketDocument]:
    """Return every ticket that has a state or is used by a constraint."""
    attributes = session.query_list("attributes", "attributes", {"kind": "ticket"})
    states = {each["name"]: str(each["value"]) for each in attributes}
    needed: dict[str, list[str]] = {name: [] for name in states}
    for each in list_constraints(fetch_config(session)["text"]):
        if each.kind == "ticket" and isinstance(each.data, dict):
            needed.setdefault(str(each.data["ticket"]), []).append(each.names[0])
    return [
        {"name": n, "state": states.get(n, "revoked"), "constraints": needed[n]}
        for n in sorted(needed)
    ]


@completer
def _complete(ctx: click.Context) -> list[str]:
    try:
        return [each["name"] for each in _fetch_tickets(completion_session(ctx))]
    except EditError:
        return []


@ticket.command("list")
@session_options(*FORMATS)
def list_tickets(session: Session) -> None:
    """List the tickets with their state at this site.

    Examples:
      clusterctl ticket list
    """
    found = _fetch_tickets(session)
    rows = ((e["name"], e["state"], ", ".join(e["constraints"])) for e in found)
    header = ("TICKET", "STATE", "NEEDED BY")
    empty = "no ticket constraints are configured"
    session.print_rows(TicketDocument, found, header, rows, empty)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_command
def grant(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Grant ticket NAME to this site; first make sure that no other site has it.

    Examples:
      clusterctl ticket grant payroll --dry-run
    """
    needed = [each["name"] for each in _fetch_tickets(session) if each["constraints"]]
    if name not in needed:
        others = f"; tickets in use: {', '.join(needed)}" if needed else ""
        session.inform(f"No constraint refers to ticket {name}{others}.")
    return _set(session, name, "granted", options)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_command
def standby(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Put ticket NAME in standby: stop its resources, without revoking it yet.

    Examples:
      clusterctl ticket standby payroll --wait
    """
    return _set(session, name, "standby", options)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_command
def revoke(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Revoke ticket NAME from this site; each constraint's loss policy applies.

    Examples:
      clusterctl ticket revoke payroll --wait
    """
    return _set(session, name, None, options)


def _set(session: Session, name: str, value: str | None, mode: ChangeOptions) -> int:
    args = {"name": name, "kind": "ticket", "value": value}
    return run_change(session, "attribute-set", args, mode)
