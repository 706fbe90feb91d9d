"""`clusterctl ticket`: grant and revoke multi-site tickets."""

from typing import TypedDict, Unpack, cast

import click
from click.shell_completion import CompletionItem

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.changes import ChangeMode, ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.options import (
    FORMATS,
    change_options,
    completion_session,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.config.editing.constraints import list_constraints
from clusterd.config.editing.document import EditError
from clusterd.state.documents import AttributeDocument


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
    response = session.query("attributes", {"kind": "ticket"})
    attributes = cast("dict[str, list[AttributeDocument]]", response)["attributes"]
    states = {each["name"]: str(each["value"]) for each in attributes}
    needed: dict[str, list[str]] = {name: [] for name in states}
    for each in list_constraints(fetch_config(session)["text"]):
        if each.kind == "ticket" and isinstance(each.data, dict):
            needed.setdefault(str(each.data["ticket"]), []).append(each.names[0])
    return [
        {"name": n, "state": states.get(n, "revoked"), "constraints": needed[n]}
        for n in sorted(needed)
    ]


def _complete(
    ctx: click.Context, _: click.Parameter, prefix: str
) -> list[CompletionItem]:
    try:
        names = [each["name"] for each in _fetch_tickets(completion_session(ctx))]
    except (ApiError, EditError):
        return []
    return [CompletionItem(name) for name in names if name.startswith(prefix)]


@ticket.command("list")
@session_options(*FORMATS)
def list_tickets(session: Session) -> int:
    """List the tickets with their state at this site.

    Examples:
      clusterctl ticket list
    """
    found = _fetch_tickets(session)
    if session.is_data_output:
        session.print_list(TicketDocument, found)
    elif found:
        rows = [(e["name"], e["state"], ", ".join(e["constraints"])) for e in found]
        session.print_table(("TICKET", "STATE", "NEEDED BY"), rows)
    else:
        session.inform("no constraint needs a ticket")
    return int(Exit.DONE)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_options
@session_options()
def grant(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Grant ticket NAME to this site. No other site may hold it.

    Examples:
      clusterctl ticket grant payroll --dry-run
    """
    needed = [each["name"] for each in _fetch_tickets(session) if each["constraints"]]
    if name not in needed:
        others = f"; tickets in use: {', '.join(needed)}" if needed else ""
        session.inform(f"No constraint needs ticket {name}{others}.")
    return _set(session, name, "granted", options)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_options
@session_options()
def standby(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Gracefully stop the resources that need ticket NAME, before revoking it.

    Examples:
      clusterctl ticket standby payroll --wait
    """
    return _set(session, name, "standby", options)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@change_options
@session_options()
def revoke(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Revoke ticket NAME from this site; each constraint's loss policy applies.

    Examples:
      clusterctl ticket revoke payroll --wait
    """
    return _set(session, name, None, options)


def _set(session: Session, name: str, value: str | None, mode: ChangeOptions) -> int:
    args = {"name": name, "kind": "ticket", "value": value}
    return run_change(session, "attribute-set", args, ChangeMode(**mode))
