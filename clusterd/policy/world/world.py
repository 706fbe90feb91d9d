"""The working set of one scheduler run: options, nodes, resources and actions."""

from dataclasses import dataclass, field

from clusterd.model.cib import Cib, HistoryResource, NodeState, Op
from clusterd.model.score import INFINITY
from clusterd.policy.world.action import Action, Ordering
from clusterd.policy.world.constraint import (
    Colocation,
    Location,
    Ticket,
    TicketConstraint,
)
from clusterd.policy.world.enums import QuorumPolicy
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


@dataclass(slots=True, kw_only=True)
class Options:
    """Parsed cluster options (INP-19). Times are in milliseconds."""

    no_quorum_policy: QuorumPolicy = QuorumPolicy.STOP
    symmetric: bool = True
    fencing_enabled: bool = True
    fencing_action: str = "reboot"
    fencing_timeout: str = "60s"
    have_watchdog: bool = False
    concurrent_fencing: bool = True
    startup_fencing: bool = True
    priority_fencing_delay: int = 0
    node_pending_timeout: int = 0
    stop_all: bool = False
    stop_removed_resources: bool = True
    cancel_removed_actions: bool = True
    maintenance: bool = False
    start_failure_is_fatal: bool = True
    startup_probes: bool = True
    fence_remote_without_quorum: bool = False
    shutdown_lock: bool = False
    shutdown_lock_limit: int = 0
    placement_strategy: str = "default"
    health_strategy: str = "none"
    health_base: int = 0
    health_green: int = 0
    health_yellow: int = 0
    health_red: int = -INFINITY
    cluster_delay: str = "60s"
    batch_limit: str = "0"
    migration_limit: str = "-1"
    cluster_name: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionSetup:
    """The evaluated configuration of an operation, shared by all its actions."""

    op: Op | None
    meta: dict[str, str]
    params: dict[str, str]


@dataclass(slots=True, kw_only=True, eq=False)
class World:
    """The working set of one scheduler run.

    Lists are oldest first; rules that need the newest first use `reversed()`.
    """

    cib: Cib
    now: float
    """Seconds since 1970 (INP-2)."""
    options: Options = field(default_factory=Options)
    quorate: bool = False
    nodes: list[Node] = field(default_factory=list)
    """Sorted (INP-20)."""
    nodes_by_id: dict[str, Node] = field(default_factory=dict)
    """By lower-case id."""
    nodes_by_name: dict[str, Node] = field(default_factory=dict)
    """By lower-case name."""
    resources: list[Resource] = field(default_factory=list)
    """Top-level resources in assignment order (PLC-28)."""
    by_id: dict[str, Resource] = field(default_factory=dict)
    """Every resource in the tree by its full id; clones' instances as well."""
    by_history: dict[str, list[Resource]] = field(default_factory=dict)
    """Resources with a history name, by that name."""
    tickets: dict[str, Ticket] = field(default_factory=dict)
    tags: dict[str, tuple[str, ...]] = field(default_factory=dict)
    locations: list[Location] = field(default_factory=list)
    colocations: list[Colocation] = field(default_factory=list)
    orderings: list[Ordering] = field(default_factory=list)
    ticket_constraints: list[TicketConstraint] = field(default_factory=list)
    actions: list[Action] = field(default_factory=list)
    """Every action, oldest first."""
    global_actions: dict[str, list[Action]] = field(default_factory=dict)
    """Actions without resource by key: fence ops, named pseudo-actions."""
    fence_devices: bool = False
    """At least one fence device is configured (INP-44)."""
    unfencing: bool = False
    """Unfencing is in use (ACT-95)."""
    has_remote_nodes: bool = False
    stop_containers: list[Resource] = field(default_factory=list)
    """Containers to stop once all histories have been read (HIS-6)."""
    states: dict[Node, NodeState] = field(default_factory=dict)
    """The node state of each known node, in document order (HIS-1)."""
    histories: dict[Node, dict[str, HistoryResource]] = field(default_factory=dict)
    """The history entries of each node by id; the first of an id counts."""
    expired_monitors: set[int] = field(default_factory=set)
    """`id()` of expired recurring failures: their restart digest counts as changed
    (HIS-52)."""
    sanitized: bool = False
    """Private parameters may be masked: use secure digests (HIS-103, OVR-31)."""
    deferred_digests: list[tuple[Resource, Node, object]] = field(default_factory=list)
    """Digest checks that wait for assignment (HIS-45, HIS-102)."""
    recheck: float | None = None
    """The earliest time at which the plan can change without any event."""
    time_dependent: bool = False
    """Whether a date expression was evaluated, even one that sets no `recheck`."""
    balanced: set[Resource] = field(default_factory=set)
    """Top-level resources whose placement depended on the nodes' resource counts.

    Their result depends on unrelated resources (PLC-33), so it cannot be cached.
    """
    without_partner: dict[tuple[str, str], str] = field(default_factory=dict)
    """By clone and node of a live cluster, why an interleaved instance cannot run.

    Orderings find this after the assignment (TRP-20), when dependents have already been
    colocated with the instance. `decide` then starts over, with these as bans.
    """
    score_lines: list[str] | None = None
    """Allocation score lines (OUT-50), or None if they are not collected."""
    trail: bool = True
    """Whether to record `score_parts`, `reasons` and `notes` for `explain`."""
    notices: list[str] = field(default_factory=list)
    """Configuration errors and warnings."""
    parameters_cache: dict[tuple[Resource, Node | None], dict[str, str]] = field(
        default_factory=dict
    )
    """Parameters by resource and node; None means no node attributes (INP-85)."""
    action_setups: dict[str, ActionSetup] = field(default_factory=dict)
    """By operation key: evaluated once, copied into each action."""
    visit_mark: int = 0
    """Marks the actions visited by a graph traversal; increment it to begin one."""

    @property
    def fencing_possible(self) -> bool:
        """Fencing is enabled and a device or watchdog exists (ACT-82)."""
        return self.options.fencing_enabled and (
            self.fence_devices or self.options.have_watchdog
        )

    def note_recheck(self, when: float) -> None:
        """Lower `recheck` to `when`, if that is in the future."""
        if when > self.now and (self.recheck is None or when < self.recheck):
            self.recheck = when

    def node(self, name: str) -> Node | None:
        """Find a node by name, case-insensitively."""
        return self.nodes_by_name.get(name.lower())
