"""Parse and format the events that `simulate` injects, such as `--node-fail`."""

import re
from collections.abc import Iterator, Sequence
from typing import TypedDict

import click

from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import combine
from clusterd.model.integers import clamped_int
from clusterd.model.result import ExitCode
from clusterd.policy.events import (
    Event,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
)
from clusterd.policy.unpack.iso8601 import parse_date


class EventOptions(TypedDict):
    """The options added by `event_options`, as click passes them."""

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
    ("--node-up", "NODE", "Simulate the node coming online."),
    ("--node-down", "NODE", "Simulate that the node is known to be powered off."),
    ("--node-fail", "NODE", "Simulate an unexpected node failure (unclean node)."),
    ("--node-drain", "NODE", "Simulate putting the node in standby."),
    ("--ticket-grant", "TICKET", "Simulate granting the ticket."),
    ("--ticket-revoke", "TICKET", "Simulate revoking the ticket."),
    ("--ticket-standby", "TICKET", "Simulate putting the ticket in standby."),
)
_RESULT = re.compile(
    r"(?P<resource>.+?)_(?P<task>migrate_to|migrate_from|[a-z-]+)_(?P<interval>\d+)"
    r"@(?P<node>[^=]+)=(?P<code>\w+)"
)


event_options = combine(
    click.option(
        "--op", multiple=True, metavar="RESULT",
        help="Simulate an operation result: RESOURCE_TASK_MILLISECONDS@NODE=CODE,"
        " such as db_monitor_10000@node1=7 or db_start_0@node1=generic_error.",
    ),
    click.option(
        "--op-fail", multiple=True, metavar="RESULT",
        help="Make this operation of the transition fail (syntax as for --op); show"
        " the steps up to the failure and the next transition.",
    ),
    click.option(
        "--partition", metavar="NODE,NODE/NODE",
        help="Simulate a network partition into `/`-separated groups of nodes; show"
        " what the majority side would do.",
    ),
    click.option(
        "--quorum", type=click.Choice(("yes", "no")),
        help="Simulate gaining or losing quorum.",
    ),
    *(
        click.option(name, multiple=True, metavar=metavar, help=text)
        for name, metavar, text in _OPTIONS
    ),
)  # fmt: skip


def parse_events(options: EventOptions) -> tuple[Event, ...]:
    """Return the events in the order they are applied. Raises CommandLineError."""
    quorum = options["quorum"]
    return (
        *([] if quorum is None else [QuorumEvent(quorate=quorum == "yes")]),
        *_ticket_events(TicketChange.GRANT, options["ticket_grant"]),
        *_ticket_events(TicketChange.REVOKE, options["ticket_revoke"]),
        *_ticket_events(TicketChange.STANDBY, options["ticket_standby"]),
        *_node_events(NodeChange.UP, options["node_up"]),
        *_node_events(NodeChange.DOWN, options["node_down"]),
        *_node_events(NodeChange.FAIL, options["node_fail"]),
        *_node_events(NodeChange.DRAIN, options["node_drain"]),
        *_partition_events(options["partition"]),
        *map(parse_result, options["op"]),
    )


def _ticket_events(change: TicketChange, names: Sequence[str]) -> Iterator[Event]:
    return (TicketEvent(change=change, ticket=each) for each in names)


def _node_events(change: NodeChange, names: Sequence[str]) -> Iterator[Event]:
    return (NodeEvent(change=change, node=each) for each in names)


def _partition_events(text: str | None) -> Iterator[Event]:
    """Yield the node failures that the majority sees, or else a loss of quorum."""
    if text is None:
        return
    groups = [each.split(",") for each in text.split("/")]
    names = [name for group in groups for name in group]
    if len(groups) < 2 or not all(names) or len({*names}) < len(names):
        raise CommandLineError(
            f"invalid partition `{text}`; example: node1,node2/node3"
        )
    majority = next((each for each in groups if 2 * len(each) > len(names)), None)
    if majority is None:
        yield QuorumEvent(quorate=False)
    else:
        lost = [name for name in names if name not in majority]
        yield from _node_events(NodeChange.FAIL, lost)


def parse_result(text: str) -> OperationEvent:
    """Parse a result such as `db_monitor_10000@node1=7`. Raises CommandLineError."""
    match = _RESULT.fullmatch(text)
    if match is None:
        raise CommandLineError(
            f"invalid operation result `{text}`; expected"
            " RESOURCE_TASK_MILLISECONDS@NODE=CODE, such as db_monitor_10000@node1=7"
        )
    return OperationEvent(
        resource=match["resource"],
        task=match["task"],
        interval=clamped_int(match["interval"]),
        node=match["node"],
        code=_parse_exit_code(match["code"]),
    )


def _parse_exit_code(word: str) -> int:
    if word.isdecimal() and clamped_int(word) < 256:
        return clamped_int(word)
    try:
        return ExitCode[word.upper()]
    except KeyError:
        names = ", ".join(each.name.lower() for each in ExitCode)
        raise CommandLineError(
            f"invalid exit code `{word}`; use 0 to 255, or {names}"
        ) from None


def parse_timestamp(text: str) -> float:
    """Parse an ISO 8601 date into a Unix timestamp. Raises CommandLineError."""
    moment = parse_date(text)
    if moment is None:
        raise CommandLineError(
            f"invalid time `{text}`; examples: 2026-02-28, 2026-02-28T12:30Z,"
            " 2026-059, 2026-W09-6"
        )
    return moment.timestamp()
