"""Constraints as the scheduler works with them."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.node import Node

if TYPE_CHECKING:
    from clusterd.policy.world.resource import Resource


@dataclass(slots=True, eq=False, repr=False)
class Location:
    """PLC-15. `role` UNKNOWN: any."""

    id: str
    resource: "Resource"
    role: Role
    probe_mode: ProbeMode
    scores: list[tuple[Node, int]]


@dataclass(slots=True, eq=False, repr=False)
class Colocation:
    """PLC-42: `dependent` goes where `primary` is.

    Roles UNKNOWN: any (STARTED is read as any).
    """

    id: str
    dependent: "Resource"
    primary: "Resource"
    score: int
    dependent_role: Role = Role.UNKNOWN
    primary_role: Role = Role.UNKNOWN
    attribute: str = "#uname"
    influence: bool = True
    explicit: bool = False


@dataclass(slots=True, eq=False, repr=False)
class Ticket:
    """A ticket of the geo cluster (INP-117)."""

    id: str
    granted: bool = False
    standby: bool = False
    attributes: dict[str, str] = field(default_factory=dict)


@dataclass(slots=True, eq=False, repr=False)
class TicketConstraint:
    """PLC-150. `loss_policy`: stop, demote, fence or freeze."""

    id: str
    resource: "Resource"
    ticket: Ticket
    role: Role
    loss_policy: str
