"""`crm_ticket`: grant, revoke and query tickets, as used by `boothd`.

A ticket is stored as a cluster attribute. So is booth's own data (owner, term, expiry),
which is kept while another site holds the ticket.
"""

import time

from clusterd.tools.call import Call
from clusterd.tools.exit_codes import (
    MISSING,
    NOT_ALLOWED,
    UNIMPLEMENTED,
    USAGE,
    ToolError,
)
from clusterd.tools.options import Options
from clusterd.tools.resource_status import rows
from clusterd.tools.xml import Element, boolean

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator

_TICKET = Options(
    flags="list=l,info names=w,raw xml=q,query-xml grant=g,grant revoke=r,revoke"
    " standby=s,standby activate=a,activate cleanup=C,cleanup force=f,force"
    " quiet=Q,quiet verbose=V,verbose version=$,version",
    valued="get=G,get-attr set=S,set-attr delete=D,delete-attr value=v,attr-value"
    " default=d,default ticket=t,ticket",
)
_CHANGES = {"grant", "revoke", "standby", "activate", "cleanup", "set", "delete"}
_STATES = {"granted": "granted", "standby": "granted [standby]"}
_GRANTED, _REST = "granted", "standby"


class Ticket:
    """The local state of a ticket; `state` is empty if it is not granted."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = ""
        self.since = 0.0
        self.extra: dict[str, str] = {}

    def attributes(self) -> "dict[str, str]":
        """Return the attributes of its `<ticket_state>` element."""
        found = {"id": self.name, "granted": boolean(self.state)}
        if self.state:
            found["last-granted"] = str(int(self.since))
            found["standby"] = boolean(self.state == _REST)
        return found | self.extra


def crm_ticket(call: Call) -> None:
    """Grant, revoke and describe tickets."""
    options = call.read_options(_TICKET)
    known = _fetch_tickets(call)
    if "names" in options or "list" in options:
        for each in known.values():
            if options.get("ticket") in (None, each.name):
                call.write_line(each.name if "names" in options else _line(each))
        return
    name = options.get("ticket")
    if not name:
        raise ToolError(USAGE, "Must supply ticket ID with -t")
    ticket = known.get(name)
    if "xml" in options:
        if ticket is None:
            words = "Could not query ticket XML: No such device or address"
            raise ToolError(MISSING, words)
        call.write_line("State XML:\n")
        call.write_line(next(Element("ticket_state", **ticket.attributes()).lines()))
    elif "get" in options:
        attributes = ticket.attributes() if ticket else {}
        value = attributes.get(options["get"], options.get("default"))
        if value is None:
            raise ToolError(MISSING)
        call.write_line(value)
    else:
        _change(call, ticket or Ticket(name), options)


def _fetch_tickets(call: Call) -> "dict[str, Ticket]":
    found: dict[str, Ticket] = {}
    for row in rows(call.api.request("attributes")["attributes"]):
        kind, name, value = row["kind"], str(row["name"]), str(row["value"])
        if kind == "ticket":
            ticket = found.setdefault(name, Ticket(name))
            since = row["since_wall"]
            ticket.state = value
            ticket.since = since if isinstance(since, float | int) else 0.0
        elif kind == "cluster" and name.startswith("ticket/"):
            _, name, attribute = name.split("/", 2)
            found.setdefault(name, Ticket(name)).extra[attribute] = value
    return found


def _line(ticket: Ticket) -> str:
    state = f"{_STATES.get(ticket.state, 'revoked'):17}"
    if not ticket.state:
        return f"{ticket.name}\t{state}".rstrip()
    return f"{ticket.name}\t{state} last-granted='{time.ctime(ticket.since)}'"


def _change(call: Call, ticket: Ticket, options: "dict[str, str]") -> None:
    """Revoke first and grant last, with the attribute updates in between."""
    if ("grant" in options or "revoke" in options) and "force" not in options:
        words = "Ticket modification not allowed: say --force, or clusterctl ticket"
        raise ToolError(NOT_ALLOWED, words)
    if not options.keys() & _CHANGES:
        raise ToolError(USAGE, "no command given")
    if ("set" in options) != ("value" in options):
        raise ToolError(USAGE, "--set-attr and --attr-value must be given together")
    if "standby" in options and ("grant" in options or not ticket.state):
        message = "only a ticket that is already granted can be put in standby"
        raise ToolError(UNIMPLEMENTED, message)
    if "revoke" in options or "cleanup" in options:
        _set(call, "ticket", ticket.name, None)
    dropped = [options["delete"]] if "delete" in options else []
    for attribute in ticket.extra if "cleanup" in options else dropped:
        _set(call, "cluster", f"ticket/{ticket.name}/{attribute}", None)
    for attribute, value in _pairs(call.arguments):
        _set(call, "cluster", f"ticket/{ticket.name}/{attribute}", value)
    is_here = bool(ticket.state)
    if "grant" in options or ("activate" in options and is_here):
        _set(call, "ticket", ticket.name, _GRANTED)
    elif "standby" in options and is_here:
        _set(call, "ticket", ticket.name, _REST)


def _pairs(words: "list[str]") -> "Iterator[tuple[str, str]]":
    """Yield every `-S NAME -v VALUE`: there may be several."""
    options = _TICKET.read_all(words)
    name = next((value for option, value in options if option == "set"), "")
    for option, value in options:
        if option == "set":
            name = value
        elif option == "value":
            yield name, value


def _set(call: Call, kind: str, name: str, value: "str | None") -> None:
    call.api.request(
        "attribute-set", kind=kind, name=name, value=value, agent=call.agent
    )
