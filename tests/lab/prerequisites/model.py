"""The services of a site, their prerequisites, and the cases that break them."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

STANDBYS, HOLDER = "standbys", "holder"


@dataclass(frozen=True, kw_only=True)
class Service:
    """Resources that serve one client. Every name among them contains `name`."""

    name: str
    configuration: Mapping
    client: Callable[[], object]
    """Makes one request from the switch, and raises an exception if that fails."""
    address: str = ""
    """The address that the holder has; empty if all nodes serve."""
    moves: str = ""
    """The resource whose move changes the holder."""
    nodes: tuple[str, ...] = ("n1", "n2", "n3")
    """The nodes that may run it. It is moved to the first before each case."""
    packages: tuple[str, ...] = ()
    """Those that `setup` installs."""
    prepare: Callable[[object], None] = lambda _site: None
    """Provides what the service needs outside the nodes."""
    setup: str = ""
    """Run on every node before the configuration is applied."""
    secrets: Mapping[str, str] = field(default_factory=dict)
    """For each secret, the command that prints its value."""
    finish: str = ""
    """Run on the holder once the service runs."""


class Fault(NamedTuple):
    """Scripts for one node. `repair` must also work after a reboot of that node."""

    cause: str
    repair: str


@dataclass(frozen=True)
class Item:
    """Something that a how-to tells the user to provide, in the words of `quote`."""

    name: str
    services: tuple[Service, ...]
    page: str
    quote: str
    fault: Fault
    unseen: str = ""
    """If only a start shows the fault: the production checklist's words for it."""
    unseen_outage: str = ""
    """If only the client sees the outage: the production checklist's words for it."""


class Case(NamedTuple):
    item: Item
    place: str

    @property
    def id(self):
        return f"{self.item.name}-{self.place}"


def cases_of(items):
    return [Case(item, place) for item in items for place in (STANDBYS, HOLDER)]
