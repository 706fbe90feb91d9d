"""`clusterctl ticket`: what this site may run, of two or more."""

from typing import TypedDict, Unpack, cast

import click
from click.shell_completion import CompletionItem

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.changing import Manner, MannerOptions, carry_out
from clusterd.cli.options import (
    FORMATS,
    changing_options,
    completing_session,
    session_options,
)
from clusterd.cli.rebasing import text_of
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.config.editing.constraints import list_constraints
from clusterd.config.editing.document import EditError
from clusterd.state.documents import AttributeDocument


class TicketDocument(TypedDict):
    """A ticket: `granted`, in `standby`, or `revoked`; and what needs it."""

    name: str
    state: str
    constraints: list[str]


@click.group(cls=Noun)
def ticket() -> None:
    """Say which of several sites runs something. One site has a ticket, or none.

    Nobody hands tickets over by themselves: revoke here, wait until all is stopped, and
    grant there. Who needs which ticket is a constraint.

    Examples:
      clusterctl constraint set ticket ticket=payroll db / api
      clusterctl ticket revoke payroll --wait
      clusterctl ticket grant payroll
    """


def _known(session: Session) -> list[TicketDocument]:
    """Return every ticket that somebody needs, or has."""
    answer = session.ask("attributes", {"kind": "ticket"})
    had = cast("dict[str, list[AttributeDocument]]", answer)["attributes"]
    states = {each["name"]: str(each["value"]) for each in had}
    needed: dict[str, list[str]] = {name: [] for name in states}
    for each in list_constraints(text_of(session)["text"]):
        if each.kind == "ticket" and isinstance(each.data, dict):
            needed.setdefault(str(each.data["ticket"]), []).append(each.names[0])
    return [
        {"name": n, "state": states.get(n, "revoked"), "constraints": needed[n]}
        for n in sorted(needed)
    ]


def _complete(
    ctx: click.Context, _: click.Parameter, begun: str
) -> list[CompletionItem]:
    try:
        names = [each["name"] for each in _known(completing_session(ctx))]
    except (ApiError, EditError):
        return []
    return [CompletionItem(name) for name in names if name.startswith(begun)]


@ticket.command("list")
@session_options(*FORMATS)
def list_tickets(session: Session) -> int:
    """List the tickets with their state at this site.

    Examples:
      clusterctl ticket list
    """
    found = _known(session)
    if session.is_data:
        session.items(TicketDocument, found)
    elif found:
        rows = [(e["name"], e["state"], ", ".join(e["constraints"])) for e in found]
        session.tabulate(("TICKET", "STATE", "NEEDED BY"), rows)
    else:
        session.say("no constraint needs a ticket")
    return int(Exit.DONE)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@changing_options
@session_options()
def grant(session: Session, name: str, **manner: Unpack[MannerOptions]) -> int:
    """Let this site run what needs the ticket NAME. No other site may have it.

    Examples:
      clusterctl ticket grant payroll --dry-run
    """
    needed = [each["name"] for each in _known(session) if each["constraints"]]
    if name not in needed:
        others = f"; there is {', '.join(needed)}" if needed else ""
        session.say(f"No constraint needs a ticket {name}{others}.")
    return _set(session, name, "granted", manner)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@changing_options
@session_options()
def standby(session: Session, name: str, **manner: Unpack[MannerOptions]) -> int:
    """Stop in good order what needs the ticket NAME, before it is revoked.

    Examples:
      clusterctl ticket standby payroll --wait
    """
    return _set(session, name, "standby", manner)


@ticket.command()
@click.argument("name", shell_complete=_complete)
@changing_options
@session_options()
def revoke(session: Session, name: str, **manner: Unpack[MannerOptions]) -> int:
    """Take the ticket NAME from this site; the constraint says what follows.

    Examples:
      clusterctl ticket revoke payroll --wait
    """
    return _set(session, name, None, manner)


def _set(session: Session, name: str, value: str | None, manner: MannerOptions) -> int:
    args = {"name": name, "kind": "ticket", "value": value}
    return carry_out(session, "attribute-set", args, Manner(**manner))
