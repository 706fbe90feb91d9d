"""Resource: a primitive.

Group, clone or bundle while the scheduler thinks about it (OVR-21).
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.model.cib import Block, CibResource, Op
from clusterd.model.score import INFINITY
from clusterd.policy.world.enums import Kind, MultipleActive, Requires, Role
from clusterd.policy.world.score_table import ScoreTable

if TYPE_CHECKING:
    from clusterd.policy.world.action import Action
    from clusterd.policy.world.constraint import Colocation, Location, TicketConstraint
    from clusterd.policy.world.node import Node


@dataclass(slots=True, eq=False, repr=False)
class Replica:
    """One replica of a bundle.

    Container, then optional address, connection and bundled instance (INP-72).
    """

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
    """One resource. Compared and hashed by identity."""

    id: str
    """With `:N` for instances and members of cloned groups (INP-39)."""
    kind: Kind
    cib: CibResource | None
    base_id: str = ""
    """The configured id, without `:N`; set by whoever makes it."""
    parent: "Resource | None" = None
    children: "list[Resource]" = field(default_factory=list)
    """Members, instances, or (bundle) per replica container, ip, connection, and the
    clone last. Re-sortable."""
    standard: str = ""
    provider: str = ""
    type: str = ""
    meta: dict[str, str] = field(default_factory=dict)
    """The final table of INP-40, raw texts."""
    param_blocks: tuple[Block, ...] = ()
    """Own instance_attributes; ancestors' follow (INP-85, `unpack.parameters`)."""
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
    """INP-43."""
    promotable: bool = False
    """A promotable clone, its instances and what is in them."""
    notify: bool = False
    interleave: bool = False
    ordered: bool = False
    """Clone: default false. Group: default true (PLC-70)."""
    collocated: bool = True
    clone_max: int = 0
    """Clone: instances; bundle: replicas (PLC-90's max-total)."""
    clone_node_max: int = 0
    """Clone: per node; bundle: replicas-per-host."""
    promoted_max: int = 0
    promoted_node_max: int = 0
    removed: bool = False
    """Known from history only, or a surplus instance (OVR-10)."""
    removed_launched: bool = False
    fence_device: bool = False
    remote_connection: bool = False
    """An ocf:pacemaker:remote primitive."""
    internal: bool = False
    """Invented by the engine: guest connections, bundle parts."""
    allow_unhealthy: bool = False
    reconnect_interval: int = 0
    """Seconds, of a remote connection."""
    number: int = 0
    """Instance number."""
    launcher: "Resource | None" = None
    """OVR-15."""
    launched: "list[Resource]" = field(default_factory=list)
    bundle: "Resource | None" = None
    """The bundle this is a direct part of (container, ip, connection, clone) or is
    inside (instances)."""
    replica: "Replica | None" = None
    replicas: "list[Replica]" = field(default_factory=list)
    bundled_clone: "Resource | None" = None
    node_name: str = ""
    """Name of the node a connection stands for."""
    history_id: str = ""
    """The history name (HIS-13), empty if none."""
    role: Role = Role.STOPPED
    """Original role (OVR-11): stopped until history says otherwise."""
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
    restarting: bool = False
    exclusive_probes: bool = False
    """Marked "exclusive discovery" (PLC-17)."""
    table: ScoreTable = field(default_factory=ScoreTable)
    assigned: bool = False
    assigned_node: "Node | None" = None
    assigned_score: int = 0
    """The score of the entry it was assigned with (OVR-21)."""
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
    """Oldest first: go through with `reversed()` where a rule says newest first."""
    actions_by_key: "dict[str, list[Action]]" = field(default_factory=dict)
    """The same by lower-case key."""
    score_parts: "list[tuple[Node | None, str, int, str]]" = field(default_factory=list)
    """Trail: (node or None for all, what, score, source)."""
    notes: list[tuple[str, str, str]] = field(default_factory=list)
    """Trail: (text, rule, source) of decisions about the whole resource."""

    @property
    def is_collective(self) -> bool:
        """Tell whether it is not a primitive."""
        return self.kind is not Kind.PRIMITIVE

    @property
    def is_clone(self) -> bool:
        """Tell whether it is a clone."""
        return self.kind is Kind.CLONE

    @property
    def is_group(self) -> bool:
        """Tell whether it is a group."""
        return self.kind is Kind.GROUP

    @property
    def is_bundle(self) -> bool:
        """Tell whether it is a bundle."""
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
        """Tell whether its starts wait for fencing."""
        return self.requires >= Requires.FENCING

    @property
    def needs_quorum(self) -> bool:
        """Tell whether its starts wait for quorum."""
        return self.requires >= Requires.QUORUM

    @property
    def in_clone(self) -> bool:
        """Tell whether an ancestor below a bundle is a clone (or itself)."""
        return self.top_below_bundle.is_clone

    @property
    def is_named_instance(self) -> bool:
        """Tell whether it is one of a clone's copies of which each is configured."""
        is_copy = self.parent is not None and self.parent.is_clone
        return is_copy and self.id == self.base_id

    def leaves(self) -> Iterator["Resource"]:
        """Yield the primitives at and below it, depth first in the child order."""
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
        """Return the role it shall have; of a collective, the highest of its parts."""
        return max((leaf.next_role for leaf in self.leaves()), default=Role.UNKNOWN)

    def subtree(self) -> Iterator["Resource"]:
        """Yield it and everything below, depth first."""
        yield self
        for child in self.children:
            yield from child.subtree()

    def is_ancestor_of(self, other: "Resource") -> bool:
        """Tell whether `other` is below it."""
        each = other.parent
        while each is not None:
            if each is self:
                return True
            each = each.parent
        return False

    def __repr__(self) -> str:
        """Name it in failures of tests."""
        return f"<{self.kind.name.lower()} {self.id}>"
