"""Location, colocation, order and ticket constraints."""

from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

from clusterd.model.cib import Condition
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY


class Discovery(Enum):
    """Where a resource is probed (`resource-discovery`, INP-109)."""

    ALWAYS = "always"
    NEVER = "never"
    EXCLUSIVE = "exclusive"


class LossPolicy(Enum):
    """What happens to a resource when its ticket is revoked."""

    STOP = "stop"
    DEMOTE = "demote"
    FREEZE = "freeze"
    FENCE = "fence"


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceSet:
    """A resource set within a constraint.

    None means unset: the constraint's value applies, then Pacemaker's default.
    """

    members: tuple[ResourceName, ...]
    name: str = ""
    """Used in the names of the pseudo-actions that wait for any one member."""
    sequential: bool | None = None
    """None counts as true, but orders whole sets differently (ORD-7)."""
    require_all: bool = True
    symmetrical: bool | None = None
    action: str | None = None
    role: Role | None = None
    score: int | None = None
    kind: "OrderKind | None" = None
    ordering: str | None = None
    """The legacy `ordering` attribute of colocation sets (INP-111)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Location:
    """`resource` prefers (positive score) or avoids (negative score) `node`."""

    name: ConstraintName
    resource: ResourceName
    node: NodeName
    score: int
    role: Role | None = None
    discovery: Discovery | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class RuledLocation:
    """A location constraint with a rule, a pattern or resource sets.

    It applies to one of `resource` (a tag stands for its members), `pattern` (a regular
    expression; a leading `!` inverts it) and `sets`. It selects `node`, or the nodes
    where `when` is true. The score is `score`, or the value of the node attribute
    `score_attribute`.
    """

    name: ConstraintName
    resource: ResourceName | None = None
    pattern: str | None = None
    sets: tuple[ResourceSet, ...] = ()
    node: NodeName | None = None
    when: Condition | None = None
    score: int | None = None
    score_attribute: str | None = None
    role: Role | None = None
    discovery: Discovery | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Colocation:
    """Place `resource` with `with_resource`, or apart if the score is negative.

    INFINITY is mandatory: `resource` stops if `with_resource` is not running.
    """

    name: ConstraintName
    resource: ResourceName
    with_resource: ResourceName
    score: int = INFINITY
    role: Role | None = None
    with_role: Role | None = None
    node_attribute: str | None = None
    """Compare nodes by this attribute instead of by name."""
    influence: bool | None = None
    """Whether `resource` affects where both are placed; None: if critical."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetColocation:
    """A colocation of resource sets.

    Within a set, each member is placed with the previous one; each set is placed with
    the next set.
    """

    name: ConstraintName
    sets: tuple[ResourceSet, ...]
    score: int = INFINITY
    node_attribute: str | None = None
    influence: bool | None = None


class OrderKind(Enum):
    """How strictly an order is enforced (Pacemaker's `kind`)."""

    MANDATORY = "mandatory"
    OPTIONAL = "optional"
    SERIALIZE = "serialize"


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    """`first_action` of `first`, then `then_action` of `then`; reversed to stop.

    Actions are `start`, `stop`, `promote` or `demote`.
    """

    name: ConstraintName
    first: ResourceName
    then: ResourceName
    first_action: str = "start"
    then_action: str = "start"
    kind: OrderKind = OrderKind.MANDATORY
    symmetrical: bool = True
    require_all: bool = True
    """Whether all instances of a clone `first` must be active, or just one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetOrder:
    """An ordering of resource sets: each set waits for the previous one."""

    name: ConstraintName
    sets: tuple[ResourceSet, ...]
    kind: OrderKind = OrderKind.MANDATORY
    symmetrical: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Ticket:
    """`resource` (or those in `sets`) may run only while the site has `ticket`."""

    name: ConstraintName
    ticket: str
    resource: ResourceName | None = None
    sets: tuple[ResourceSet, ...] = ()
    role: Role | None = None
    loss_policy: LossPolicy | None = None


Constraint: TypeAlias = (
    Location | RuledLocation | Colocation | SetColocation | Order | SetOrder | Ticket
)
