"""Things kept running: primitives, groups and clones."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import TypeAlias

from clusterd.model.agent import AgentName
from clusterd.model.cib import Condition, PortMapping, StorageMapping
from clusterd.model.names import NodeName, ResourceName


class Role(Enum):
    """How a resource can be present on a node."""

    STOPPED = "stopped"
    STARTED = "started"
    UNPROMOTED = "unpromoted"
    PROMOTED = "promoted"


class OnFail(Enum):
    """What a failed operation of this kind leads to. Source: Pacemaker `on-fail`."""

    RESTART = "restart"
    IGNORE = "ignore"
    BLOCK = "block"
    STOP = "stop"
    FENCE = "fence"
    STANDBY = "standby"
    DEMOTE = "demote"
    RESTART_CONTAINER = "restart-container"
    BAN = "ban"


class Requires(Enum):
    """What must be given before a resource may start."""

    NOTHING = "nothing"
    QUORUM = "quorum"
    FENCING = "fencing"
    UNFENCING = "unfencing"


class MultipleActive(Enum):
    """What happens with a resource that is found on several nodes."""

    STOP_START = "stop_start"
    STOP_ONLY = "stop_only"
    BLOCK = "block"
    STOP_UNEXPECTED = "stop_unexpected"


class Release(Enum):
    """Who takes a resource away from a node that lost its lease (D5).

    The bound after which it is certainly gone stands in `safety.lease`.
    """

    KERNEL = "kernel"
    """The kernel: an address whose lifetime ends."""
    PROCESS = "process"
    """The guard: it kills every process of the resource."""
    STOP = "stop"
    """The agent: the node runs its `stop`, and the others wait for its timeout."""
    FENCE = "fence"
    """Nobody on the node: wait for fencing or the operator's confirmation."""


class OnDoubt(Enum):
    """What a node does with a resource when it loses its lease."""

    STOP = "stop"
    """At most one copy: release it, and take over only after proof."""
    KEEP = "keep"
    """At least one copy: leave it running. For stateless services."""
    FREEZE = "freeze"
    """Leave it running; it starts elsewhere only when the node is known to be off."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationSpec:
    """One `operations:` entry. Times in seconds; interval 0 is "not recurring".

    Time limit 0 is "not set": that of the operation defaults, else 20 s.
    """

    name: str
    interval: float = 0.0
    timeout: float = 20.0
    on_fail: OnFail | None = None
    """None: the default of this operation (stop: block without fencing, fence
    with it; anything else: restart)."""
    role: Role | None = None
    enabled: bool = True
    start_delay: float = 0.0
    params: Mapping[str, str] = field(default_factory=dict)
    """Extra parameters of this operation only, such as OCF_CHECK_LEVEL."""
    meta: Mapping[str, str] = field(default_factory=dict)
    """Further options under Pacemaker's names, such as interval-origin."""
    rules: tuple["Ruled", ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Meta:
    """Meta attributes of a primitive, group or clone.

    None means "not set here": a group's or clone's value, then the cluster's
    default, then the built-in one of `policy` (Pacemaker's) applies.
    """

    target_role: Role | None = None
    is_managed: bool | None = None
    maintenance: bool | None = None
    priority: int | None = None
    stickiness: int | None = None
    migration_threshold: int | None = None
    failure_timeout: float | None = None
    """Seconds after which a failure is forgotten; 0 never."""
    critical: bool | None = None
    on_doubt: OnDoubt | None = None
    release: Release | None = None
    events: bool | None = None
    """React to process exits and lost addresses at once (D7); default yes."""
    requires: Requires | None = None
    multiple_active: MultipleActive | None = None
    allow_migrate: bool | None = None
    """Move it while it runs, where its agent can; default no."""
    remote_node: NodeName | None = None
    """The guest node that lives in this resource."""
    extra: Mapping[str, str] = field(default_factory=dict)
    """Meta attributes without a field of ours, under Pacemaker's names."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ruled:
    """Values that count only while `when` holds (INP-100); None: always.

    Of several entries with the same name the first one that holds counts; what is
    set without a rule comes last.
    """

    when: Condition | None = None
    params: Mapping[str, str] = field(default_factory=dict)
    meta: Mapping[str, str] = field(default_factory=dict)
    """Meta attributes (of the cluster: options) under Pacemaker's names."""
    utilization: Mapping[str, str] = field(default_factory=dict)
    attributes: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Primitive:
    """One service handled by one agent."""

    name: ResourceName
    agent: AgentName
    params: Mapping[str, str] = field(default_factory=dict)
    operations: tuple[OperationSpec, ...] = ()
    meta: Meta = Meta()
    utilization: Mapping[str, str] = field(default_factory=dict)
    """What it takes of the capacity of a node."""
    rules: tuple[Ruled, ...] = ()
    reloadable: tuple[str, ...] = field(default=(), compare=False)
    """Parameters that its agent takes over while it runs. Not configured: the agent
    says so, and the same text may mean more with a newer agent."""
    unique: tuple[tuple[str, ...], ...] = field(default=(), compare=False)
    """Parameters whose values, taken together, only one resource should have: an
    address, a directory. The agent says so, too."""
    declared_release: str = field(default="", compare=False)
    """The release class that its agent declares in its metadata, as a value of
    `Release`. Empty: it declares none."""
    private: tuple[str, ...] = field(default=(), compare=False)
    """Parameters that the agent's metadata marks as secret (log format 2)."""

    def operation(self, name: str) -> OperationSpec | None:
        """Return the first enabled non-recurring entry called `name`, if any."""
        return next(
            (
                each
                for each in self.operations
                if each.name == name and not each.interval and each.enabled
            ),
            None,
        )

    def recurring(self) -> tuple[OperationSpec, ...]:
        """Return the enabled recurring entries, in the order they were written."""
        return tuple(e for e in self.operations if e.interval and e.enabled)


@dataclass(frozen=True, slots=True, kw_only=True)
class Group:
    """Primitives that start in this order, on one node, and stop in reverse."""

    name: ResourceName
    members: tuple[Primitive, ...]
    meta: Meta = Meta()
    ordered: bool = True
    collocated: bool = True
    params: Mapping[str, str] = field(default_factory=dict)
    """Parameters for every member that does not set its own."""
    rules: tuple[Ruled, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Clone:
    """Interchangeable copies of a primitive or group, normally one per node.

    `maximum` None: as many as there are nodes. Defaults of the fields are
    Pacemaker's; ours (D9: interleave) are applied when YAML is read.
    """

    name: ResourceName
    child: Primitive | Group
    meta: Meta = Meta()
    maximum: int | None = None
    maximum_per_node: int = 1
    interleave: bool = False
    ordered: bool = False
    notify: bool = False
    minimum: int | None = None
    """Copies that must run before what is ordered after it may start."""
    globally_unique: bool | None = None
    """Each copy is something of its own; None: if several fit on one node."""
    promotable: bool = False
    promoted_maximum: int | None = None
    promoted_maximum_per_node: int | None = None
    params: Mapping[str, str] = field(default_factory=dict)
    """Parameters for every copy that does not set its own."""
    rules: tuple[Ruled, ...] = ()
    copies: tuple[Primitive, ...] = ()
    """Its copies, if each has a name, an address or a folder of its own. `child` is
    then what they have in common, and runs nowhere."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Bundle:
    """A container image in several copies, each with a copy of `child` inside.

    Numbers None: not said; Pacemaker's defaults apply (INP-70).
    """

    name: ResourceName
    engine: str
    image: str
    child: Primitive | None = None
    place: int = 0
    """Without `child`: the number of primitives before it."""
    replicas: int | None = None
    replicas_per_host: int | None = None
    promoted_maximum: int | None = None
    container: Mapping[str, str] = field(default_factory=dict)
    """Further options of the container, such as `network` and `options`."""
    network: Mapping[str, str] | None = None
    ports: tuple[PortMapping, ...] = ()
    storage: tuple[StorageMapping, ...] = ()
    meta: Meta = Meta()
    params: Mapping[str, str] = field(default_factory=dict)
    rules: tuple[Ruled, ...] = ()


Resource: TypeAlias = Primitive | Group | Clone | Bundle


def primitives_of(resource: Resource) -> Iterator[Primitive]:
    """Yield the primitives inside `resource`, groups in start order."""
    match resource:
        case Primitive():
            yield resource
        case Group(members=members):
            yield from members
        case Clone(copies=copies) if copies:
            yield from copies
        case Clone(child=child):
            yield from primitives_of(child)
        case Bundle(child=child):
            if child is not None:
                yield child
