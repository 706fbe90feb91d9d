"""The scheduler's view of a primitive, group, clone or bundle.

Scheduler rules: OVR-21.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.model.cib import Block, CibResource, Op
from clusterd.model.score import INFINITY
from clusterd.policy.world.enums import Kind, MultipleActive, Requires, Role
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.score_table import ScoreTable

if TYPE_CHECKING:
    from clusterd.policy.world.action import Action
    from clusterd.policy.world.constraint import Colocation, Location, TicketConstraint
    from clusterd.policy.world.node import Node


@dataclass(slots=True, eq=False, repr=False)
class Replica:
    """A bundle replica: container, and optional IP, connection and child (INP-72)."""

    number: int
    container: "Resource"
    ip: "Resource | None" = None
    connection: "Resource | None" = None
    child: "Resource | None" = None
    """The instance of the bundled clone."""
    node: "Node | None" = None
    """The bundle node `<bundle>-<n>`."""
    address: str = ""


@dataclass(slots=True, eq=False, repr=False)
class Resource:
    """A resource and its state in one run. Compared and hashed by identity."""

    id: str
    """With `:N` for instances and members of cloned groups (INP-39)."""
    kind: Kind
    cib: CibResource | None
    base_id: str = ""
    """The configured id, without `:N`."""
    parent: "Resource | None" = None
    children: "list[Resource]" = field(default_factory=list)
    """Group members, clone instances, or a bundle's parts with its clone last.

    The scheduler re-sorts this list.
    """
    standard: str = ""
    provider: str = ""
    type: str = ""
    meta: dict[str, str] = field(default_factory=dict)
    """The effective meta-attributes, unparsed (INP-40)."""
    param_blocks: tuple[Block, ...] = ()
    """Its own instance attributes; `unpack.parameters` adds inherited ones (INP-85)."""
    ops: tuple[Op, ...] = ()
    utilization: dict[str, int] = field(default_factory=dict)
    priority: int = 0
    stickiness: int = 0
    threshold: int = INFINITY
    """migration-threshold; 0: never bans."""
    failure_timeout: int = 0
    """Milliseconds; 0: failures never expire."""
    multiple_active: MultipleActive = MultipleActive.STOP_START
    requires: Requires = Requires.NOTHING
    critical: bool = True
    allow_migrate: bool = False
    unique: bool = True
    """False within an anonymous clone (INP-43)."""
    promotable: bool = False
    """True for a promotable clone and its descendants."""
    notify: bool = False
    interleave: bool = False
    ordered: bool = False
    """Clone: default false. Group: default true (PLC-70)."""
    collocated: bool = True
    clone_max: int = 0
    """The number of clone instances or bundle replicas."""
    clone_node_max: int = 0
    """`clone-node-max`, or a bundle's `replicas-per-host`."""
    promoted_max: int = 0
    promoted_node_max: int = 0
    removed: bool = False
    """Known from history only, or a surplus instance (OVR-10)."""
    removed_launched: bool = False
    fence_device: bool = False
    remote_connection: bool = False
    """An ocf:pacemaker:remote primitive."""
    allow_unhealthy: bool = False
    reconnect_interval: int = 0
    """A remote connection's reconnect interval in seconds."""
    number: int = 0
    """Instance number."""
    launcher: "Resource | None" = None
    """The resource that runs this guest node or contains this resource (OVR-15)."""
    launched: "list[Resource]" = field(default_factory=list)
    bundle: "Resource | None" = None
    """The bundle that this container, IP, connection, clone or instance belongs to."""
    replica: "Replica | None" = None
    replicas: "list[Replica]" = field(default_factory=list)
    bundled_clone: "Resource | None" = None
    node_name: str = ""
    """For a remote connection, the name of its node."""
    history_id: str = ""
    """The history name (HIS-13), empty if none."""
    role: Role = Role.STOPPED
    """The current role (OVR-11); stopped unless the history says otherwise."""
    next_role: Role = Role.UNKNOWN
    active: "list[Node]" = field(default_factory=list)
    """Active nodes in discovery order."""
    dangling: "list[Node]" = field(default_factory=list)
    """Dangling migration sources (HIS-117)."""
    partial_source: "Node | None" = None
    partial_target: "Node | None" = None
    pending_task: str = ""
    pending_node: "Node | None" = None
    lock_node: "Node | None" = None
    lock_time: int = 0
    probed: "set[Node]" = field(default_factory=set)
    """Nodes where its state is known (HIS-66)."""
    managed: bool = True
    blocked: bool = False
    in_maintenance: bool = False
    failed: bool = False
    must_stop: bool = False
    failures_ignored: bool = False
    start_pending: bool = False
    reload: bool = False
    migratable: bool = False
    """allow-migrate, until something forbids it (ACT-60)."""
    stop_unexpected: bool = False
    redefined_on: tuple[str, ...] = ()
    """The nodes on which it runs with a definition that needs a restart."""
    restarting: bool = False
    exclusive_probes: bool = False
    """Whether `resource-discovery=exclusive` applies (PLC-17)."""
    table: ScoreTable = field(default_factory=ScoreTable)
    assigned: bool = False
    assigned_node: "Node | None" = None
    assigned_score: int = 0
    """Its score on the assigned node at the time of assignment (OVR-21)."""
    assigning: bool = False
    merging: bool = False
    this_with: "list[Colocation]" = field(default_factory=list)
    with_this: "list[Colocation]" = field(default_factory=list)
    locations: "list[Location]" = field(default_factory=list)
    """Location constraints naming it, in order of creation."""
    tickets: "list[TicketConstraint]" = field(default_factory=list)
    promotion_priority: int = 0
    promotion_constrained: bool = False
    promotion_scores_added: bool = False
    actions: "list[Action]" = field(default_factory=list)
    """Oldest first; use `reversed()` where a rule needs the newest first."""
    actions_by_key: "dict[str, list[Action]]" = field(default_factory=dict)
    """The same by lower-case key."""
    score_parts: "list[tuple[Node | None, Label, int, str]]" = field(
        default_factory=list
    )
    """Score components for `explain`: (node or None for all, text, score, source)."""
    notes: list[tuple[str, str, str]] = field(default_factory=list)
    """Remarks about the whole resource for `explain`: (text, rule id, source)."""

    @property
    def is_collective(self) -> bool:
        """Whether it is a group, clone or bundle."""
        return self.kind is not Kind.PRIMITIVE

    @property
    def is_clone(self) -> bool:
        """Whether it is a clone."""
        return self.kind is Kind.CLONE

    @property
    def is_group(self) -> bool:
        """Whether it is a group."""
        return self.kind is Kind.GROUP

    @property
    def is_bundle(self) -> bool:
        """Whether it is a bundle."""
        return self.kind is Kind.BUNDLE

    @property
    def top_below_bundle(self) -> "Resource":
        """Return the topmost ancestor below a bundle (OVR-10)."""
        each = self
        while each.parent is not None and not each.parent.is_bundle:
            each = each.parent
        return each

    @property
    def top(self) -> "Resource":
        """Return the topmost ancestor, a bundle included."""
        each = self
        while each.parent is not None:
            each = each.parent
        return each

    @property
    def needs_fencing(self) -> bool:
        """Whether its starts wait for fencing."""
        return self.requires >= Requires.FENCING

    @property
    def needs_quorum(self) -> bool:
        """Whether its starts wait for quorum."""
        return self.requires >= Requires.QUORUM

    @property
    def in_clone(self) -> bool:
        """Whether it is a clone or is inside one."""
        return self.top_below_bundle.is_clone

    @property
    def is_named_instance(self) -> bool:
        """Whether it is a clone instance configured with its own id."""
        is_copy = self.parent is not None and self.parent.is_clone
        return is_copy and self.id == self.base_id

    def leaves(self) -> Iterator["Resource"]:
        """Yield the primitives in its subtree, depth first."""
        if not self.is_collective:
            yield self
            return
        for child in self.children:
            yield from child.leaves()

    @property
    def highest_role(self) -> Role:
        """Return the current role; of a collective, the highest of its parts."""
        return max((leaf.role for leaf in self.leaves()), default=Role.UNKNOWN)

    @property
    def highest_next_role(self) -> Role:
        """Return the next role; for a collective, the highest of its parts."""
        return max((leaf.next_role for leaf in self.leaves()), default=Role.UNKNOWN)

    def subtree(self) -> Iterator["Resource"]:
        """Yield the resource and all its descendants, depth first."""
        yield self
        for child in self.children:
            yield from child.subtree()

    def is_ancestor_of(self, other: "Resource") -> bool:
        """Return whether `other` is one of its descendants."""
        each = other.parent
        while each is not None:
            if each is self:
                return True
            each = each.parent
        return False

    def __repr__(self) -> str:
        return f"<{self.kind.name.lower()} {self.id}>"
