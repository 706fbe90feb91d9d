"""What the observer sees on a host, and the check that nothing runs twice."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from scripts.lab.storm.workload import EXCLUSIVE_PROGRAMS

PROMOTED = "the promoted role"


@dataclass(frozen=True, slots=True, kw_only=True)
class Process:
    """A process. Only the storm's services have a `label`, and maybe a `secret`."""

    program: str
    pid: int
    label: str = ""
    parent: int = 1
    started: int = 0
    state: str = "S"
    secret: str = ""


@dataclass(frozen=True, slots=True)
class HostView:
    """One host at one moment. `databases` and `files` are contents by path."""

    addresses: frozenset[str] = frozenset()
    processes: tuple[Process, ...] = ()
    databases: Mapping[str, str] = field(default_factory=dict)
    listeners: frozenset[str] = frozenset()
    files: Mapping[str, str] = field(default_factory=dict)
    ca: str = ""

    def activities(self) -> list[str]:
        """Name everything that a resource has put on this host, once for each time."""
        return [
            *(f"address {each}" for each in self.addresses),
            *(f"process {e.program} {e.label}" for e in self.processes if e.label),
            *(f"database {each}" for each in self.databases),
            *(PROMOTED for role in self.databases.values() if role == "promoted"),
            *(f"listener {each}" for each in self.listeners),
        ]


@dataclass(frozen=True, slots=True)
class Response:
    """The host and label of the service that answered, and the proxy's label."""

    host: str
    label: str
    header: str = ""


Views = Mapping[str, HostView]


def held_twice(first: Views, second: Views) -> list[str]:
    """Describe what is exclusive, but was in the same two places in both samples.

    One sample proves nothing, because it reads the hosts one after another.
    """
    places = defaultdict(list)
    for what, where in sorted(set(_exclusive(first)) & set(_exclusive(second))):
        places[what].append(where)
    return [
        f"ran twice: {what} on {' and '.join(found)}"
        for what, found in places.items()
        if len(found) > 1
    ]


def _exclusive(views: Views) -> Iterator[tuple[str, str]]:
    for host, view in views.items():
        for address in view.addresses:
            yield f"address {address}", host
        for each in view.processes:
            if each.program in EXCLUSIVE_PROGRAMS:
                yield f"process {each.program}", f"{host} (pid {each.pid})"
        for path, role in view.databases.items():
            if role == "promoted":
                yield PROMOTED, f"{host} ({path})"
