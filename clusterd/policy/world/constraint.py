"""The scheduler's types for location, colocation and ticket constraints.

They refer to the resource and node objects of the working set instead of their ids.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.node import Node

if TYPE_CHECKING:
    from clusterd.policy.world.resource import Resource


@dataclass(slots=True, eq=False, repr=False)
class Location:
    """A location constraint (PLC-15). The role UNKNOWN means any role."""

    id: str
    resource: "Resource"
    role: Role
    probe_mode: ProbeMode
    scores: list[tuple[Node, int]]


@dataclass(slots=True, eq=False, repr=False)
class Colocation:
    """A colocation of `dependent` with `primary` (PLC-42).

    The role UNKNOWN means any role; STARTED is stored as UNKNOWN.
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
    """The state of a multi-site ticket (INP-117)."""

    id: str
    granted: bool = False
    standby: bool = False
    attributes: dict[str, str] = field(default_factory=dict)


@dataclass(slots=True, eq=False, repr=False)
class TicketConstraint:
    """A ticket dependency; `loss_policy` is stop, demote, fence or freeze (PLC-150)."""

    id: str
    resource: "Resource"
    ticket: Ticket
    role: Role
    loss_policy: str
