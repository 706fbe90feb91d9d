"""The options of `simulate` that say what happened, and how they are written."""

import re
from collections.abc import Callable, Iterator, Sequence
from typing import TypedDict, TypeVar, assert_never

import click

from clusterd.cli.options import UsageFault
from clusterd.model.result import ExitCode
from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
)
from clusterd.policy.unpack.iso8601 import parse_date

T = TypeVar("T")


class EventOptions(TypedDict):
    """The events of a command line, as written."""

    node_up: tuple[str, ...]
    node_down: tuple[str, ...]
    node_fail: tuple[str, ...]
    node_drain: tuple[str, ...]
    ticket_grant: tuple[str, ...]
    ticket_revoke: tuple[str, ...]
    ticket_standby: tuple[str, ...]
    op: tuple[str, ...]
    op_fail: tuple[str, ...]
    quorum: str | None
    partition: str | None


_OPTIONS = (
    ("--node-up", "NODE", "The node joins, or comes back."),
    ("--node-down", "NODE", "The node is off, and known to be."),
    ("--node-fail", "NODE", "The node is lost: nobody knows what it does."),
    ("--node-drain", "NODE", "The node is emptied in good order, as by `standby`."),
    ("--ticket-grant", "TICKET", "The ticket is granted."),
    ("--ticket-revoke", "TICKET", "The ticket is revoked."),
    ("--ticket-standby", "TICKET", "The ticket is put into standby."),
)
_RESULT = re.compile(
    r"(?P<resource>.+?)_(?P<task>migrate_to|migrate_from|[a-z-]+)_(?P<interval>\d+)"
    r"@(?P<node>[^=]+)=(?P<code>\w+)"
)


def event_options(function: Callable[..., T]) -> Callable[..., T]:
    """Add the options for events; most can be repeated."""
    for option, metavar, text in reversed(_OPTIONS):
        function = click.option(option, multiple=True, metavar=metavar, help=text)(
            function
        )
    function = click.option(
        "--quorum", type=click.Choice(("yes", "no")), help="Quorum is won or lost."
    )(function)
    function = click.option(
        "--partition",
        metavar="NODE,NODE/NODE",
        help="The network falls apart into these groups of nodes: what the one with a"
        " majority does.",
    )(function)
    function = click.option(
        "--op-fail",
        multiple=True,
        metavar="RESULT",
        help="If the transition does this operation, it ends so (as for --op): what"
        " is done until then, and what the cluster would do next.",
    )(function)
    return click.option(
        "--op",
        multiple=True,
        metavar="RESULT",
        help="An operation ended: RESOURCE_TASK_MILLISECONDS@NODE=CODE, such as"
        " db_monitor_10000@node1=7 or db_start_0@node1=generic_error.",
    )(function)


def events_of(given: EventOptions) -> tuple[Event, ...]:
    """Return the events in the order in which they count. Raises UsageFault."""
    quorum = given["quorum"]
    return (
        *([] if quorum is None else [QuorumEvent(quorate=quorum == "yes")]),
        *_tickets(TicketChange.GRANT, given["ticket_grant"]),
        *_tickets(TicketChange.REVOKE, given["ticket_revoke"]),
        *_tickets(TicketChange.STANDBY, given["ticket_standby"]),
        *_nodes(NodeChange.UP, given["node_up"]),
        *_nodes(NodeChange.DOWN, given["node_down"]),
        *_nodes(NodeChange.FAIL, given["node_fail"]),
        *_nodes(NodeChange.DRAIN, given["node_drain"]),
        *_parted(given["partition"]),
        *map(result_of, given["op"]),
    )


def _tickets(change: TicketChange, names: Sequence[str]) -> Iterator[Event]:
    return (TicketEvent(change=change, ticket=each) for each in names)


def _nodes(change: NodeChange, names: Sequence[str]) -> Iterator[Event]:
    return (NodeEvent(change=change, node=each) for each in names)


def _parted(text: str | None) -> Iterator[Event]:
    """Yield what a partition is to its majority; without one nobody has quorum."""
    if text is None:
        return
    groups = [each.split(",") for each in text.split("/")]
    names = [name for group in groups for name in group]
    if len(groups) < 2 or not all(names) or len({*names}) < len(names):
        raise UsageFault(f"`{text}` is no partition; write node1,node2/node3")
    majority = next((each for each in groups if 2 * len(each) > len(names)), None)
    if majority is None:
        yield QuorumEvent(quorate=False)
    else:
        lost = [name for name in names if name not in majority]
        yield from _nodes(NodeChange.FAIL, lost)


def result_of(text: str) -> OperationEvent:
    """Return the result that `db_monitor_10000@node1=7` says. Raises UsageFault."""
    found = _RESULT.fullmatch(text)
    if found is None:
        raise UsageFault(
            f"`{text}` is no result; write RESOURCE_TASK_MILLISECONDS@NODE=CODE,"
            " such as db_monitor_10000@node1=7"
        )
    return OperationEvent(
        resource=found["resource"],
        task=found["task"],
        interval=int(found["interval"]),
        node=found["node"],
        code=_code(found["code"]),
    )


def _code(word: str) -> int:
    if word.isdecimal() and int(word) < 256:
        return int(word)
    try:
        return ExitCode[word.upper()]
    except KeyError:
        names = ", ".join(each.name.lower() for each in ExitCode)
        raise UsageFault(
            f"`{word}` is no exit code; use 0 to 255, or {names}"
        ) from None


_CHANGED = {
    NodeChange.UP: "joins",
    NodeChange.DOWN: "is off, and known to be",
    NodeChange.FAIL: "is lost: nobody knows what it does",
    NodeChange.DRAIN: "is emptied",
    TicketChange.GRANT: "is granted",
    TicketChange.REVOKE: "is revoked",
    TicketChange.STANDBY: "is put into standby",
}


def event_text(event: Event) -> str:
    """Return what happens in words."""
    match event:
        case NodeEvent(change=change, node=node):
            return f"{node} {_CHANGED[change]}"
        case TicketEvent(change=change, ticket=ticket):
            return f"ticket {ticket} {_CHANGED[change]}"
        case QuorumEvent(quorate=quorate):
            return "quorum is won" if quorate else "quorum is lost"
        case OperationEvent(resource=resource, task=task, node=node, code=code):
            return f"{task} of {resource} on {node} ends with exit code {code}"
        case ClearHistoryEvent(scope=memory, resource=resource, node=node):
            return f"{node} forgets {memory.value} of {resource}"
        case _:
            assert_never(event)


def instant_of(text: str) -> float:
    """Return a moment in seconds since 1970. Raises UsageFault."""
    moment = parse_date(text)
    if moment is None:
        raise UsageFault(
            f"`{text}` is no moment; write 2026-02-28, 2026-02-28T12:30Z,"
            " 2026-059 or 2026-W09-6"
        )
    return moment.timestamp()
