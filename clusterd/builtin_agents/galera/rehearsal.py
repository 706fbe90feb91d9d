"""Let the monitor of a running Galera server check that it could start and rejoin."""

import os
import time

from clusterd.builtin_agents.galera import transfer
from clusterd.builtin_agents.galera.candidate import RENAME_STEP, Report
from clusterd.builtin_agents.galera.settings import Settings
from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.connection import is_answered_unix
from clusterd.ocf.faults import BadArguments, NotInstalled
from clusterd.ocf.process import read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

INTERVAL = 60.0
"""Seconds between two rehearsals that find nothing."""
_UNFINISHED = "the check that the server could start and rejoin has not finished"


def rehearse(call: Call, find_problems: "Callable[[], Iterable[str]]") -> list[str]:
    """Call `find_problems` if it is due; return what it has found twice in a row.

    A single finding may be a lost packet, or an option file that is being edited.
    """
    path = call.file("rehearsal")
    due, *earlier = read_text(path).split("\n")
    if call.is_probe or (not earlier and time.monotonic() < float(due or 0)):
        return earlier
    from clusterd.ocf.attempt import answer  # noqa: PLC0415  # Not for each monitor.

    # In a child, so that a slow name server or disk cannot fail the monitor.
    output = answer(lambda: _list(find_problems), call.remaining() / 2)
    found = output.splitlines()[1:] if output else [_UNFINISHED]
    write_file(path, "\n".join((f"{time.monotonic() + INTERVAL:.3f}", *found)))
    return [each for each in found if each in earlier]


def _list(find_problems: "Callable[[], Iterable[str]]") -> str:
    """Return a heading, and a line for each problem."""
    try:
        found = list(find_problems())
    except (BadArguments, NotInstalled) as error:
        found = [f"the server could not start again: {error}"]
    return "\n".join(("problems:", *found))


def changed_datadir(settings: Settings, running: str) -> "Iterator[str]":
    """Yield a problem unless MariaDB's settings name the directory that is in use."""
    configured = settings.configured_datadir
    if os.path.realpath(settings.datadir) != os.path.realpath(running):
        yield f"the server runs on {running}, but would start on {configured}"
    elif settings.datadir != configured:
        yield (
            f"the server stays on {running}, but MariaDB's data directory is"
            f" {configured}; set parameter `datadir`, or move the data while the"
            " instance is stopped"
        )


def taken_socket(configured: str, running: str) -> "Iterator[str]":
    """Yield a problem if the option files now name the socket of another server."""
    is_same = os.path.realpath(configured) == os.path.realpath(running)
    if not is_same and is_answered_unix(configured, 1.0):
        yield (
            f"the server could not start again: another one listens on {configured};"
            f" set parameter `socket` to {running}"
        )


def changed_name(configured: str, running: str) -> "Iterator[str]":
    """Yield a problem if the other members would reject the server after a restart."""
    if running and configured != running:
        yield (
            f"the server runs with `wsrep_cluster_name` `{running}`, but would start"
            f" with `{configured}`; {RENAME_STEP}"
        )


def blocked_peers(
    peers: "Sequence[Report]", own_ports: "Sequence[int]"
) -> "Iterator[str]":
    """Yield a problem for each member that could not get its data from this node."""
    for each in peers:
        group, *others = each.ports or own_ports
        yield from transfer.blocked_ports(
            each.member, (each.member.port or group, *others)
        )
