"""Resource definitions: primitives, groups, clones and bundles."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import TypeAlias

from clusterd.model.agent import AgentName
from clusterd.model.cib import Condition, PortMapping, StorageMapping
from clusterd.model.names import NodeName, ResourceName


class Role(Enum):
    """The role of a resource on a node."""

    STOPPED = "stopped"
    STARTED = "started"
    UNPROMOTED = "unpromoted"
    PROMOTED = "promoted"


class OnFail(Enum):
    """The response to a failed operation (Pacemaker's `on-fail`)."""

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
    """The precondition for starting a resource (Pacemaker's `requires`)."""

    NOTHING = "nothing"
    QUORUM = "quorum"
    FENCING = "fencing"
    UNFENCING = "unfencing"


class MultipleActive(Enum):
    """The response to finding a resource active on several nodes."""

    STOP_START = "stop_start"
    STOP_ONLY = "stop_only"
    BLOCK = "block"
    STOP_UNEXPECTED = "stop_unexpected"


class Release(Enum):
    """The release class: what stops a resource on a node that lost its lease.

    `safety.timing.ReleaseBounds` gives the time that each class needs.
    """

    KERNEL = "kernel"
    """The kernel removes the address when its lifetime expires."""
    PROCESS = "process"
    """The guard kills every process of the resource."""
    STOP = "stop"
    """The node runs the agent's `stop`; the others wait for its timeout."""
    FENCE = "fence"
    """Nothing on the node can: wait for fencing or manual confirmation."""


class OnDoubt(Enum):
    """What a node does with a resource when it loses its lease."""

    STOP = "stop"
    """At most one instance: stop it, and fail over only after proof of release."""
    KEEP = "keep"
    """At least one instance: leave it running. For stateless services."""
    FREEZE = "freeze"
    """Leave it running; it starts elsewhere only when the node is known to be off."""
    START = "start"
    """As KEEP, and a node that hears no other node starts it (log format 4)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationSpec:
    """One `operations:` entry. Times are in seconds; interval 0 is not recurring.

    Timeout 0 means unset: the operation defaults apply, or else 20 s.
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

    None means unset: the value of the group or clone applies, then the resource
    defaults, then Pacemaker's default.
    """

    target_role: Role | None = None
    is_managed: bool | None = None
    maintenance: bool | None = None
    priority: int | None = None
    stickiness: int | None = None
    migration_threshold: int | None = None
    failure_timeout: float | None = None
    """Seconds after which a failure expires; 0: never."""
    critical: bool | None = None
    on_doubt: OnDoubt | None = None
    release: Release | None = None
    events: bool | None = None
    """React immediately to process exits and lost addresses; default yes."""
    requires: Requires | None = None
    multiple_active: MultipleActive | None = None
    allow_migrate: bool | None = None
    """Use live migration if the agent supports it; default no."""
    remote_node: NodeName | None = None
    """The guest node that this resource provides."""
    extra: Mapping[str, str] = field(default_factory=dict)
    """Meta attributes without a field of their own, by Pacemaker name."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ruled:
    """A rule-based set of values that applies while `when` is true (INP-100).

    `when` None always applies. If several sets define a name, the first one that
    applies wins; values without a rule have the lowest precedence.
    """

    when: Condition | None = None
    params: Mapping[str, str] = field(default_factory=dict)
    meta: Mapping[str, str] = field(default_factory=dict)
    """Meta attributes, or cluster options, by Pacemaker name."""
    utilization: Mapping[str, str] = field(default_factory=dict)
    attributes: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Primitive:
    """A single resource managed by one agent."""

    name: ResourceName
    agent: AgentName
    params: Mapping[str, str] = field(default_factory=dict)
    operations: tuple[OperationSpec, ...] = ()
    meta: Meta = Meta()
    utilization: Mapping[str, str] = field(default_factory=dict)
    """The node capacity that it uses."""
    rules: tuple[Ruled, ...] = ()
    reloadable: tuple[str, ...] = field(default=(), compare=False)
    """Parameters that can change without a restart.

    Taken from the agent's metadata, so a newer agent may change them for the same
    configuration.
    """
    unique: tuple[tuple[str, ...], ...] = field(default=(), compare=False)
    """Groups of parameters that must be unique, from the agent's metadata."""
    declared_release: str = field(default="", compare=False)
    """The release class that its agent declares in its metadata, as a value of
    `Release`. Empty: it declares none."""
    private: tuple[str, ...] = field(default=(), compare=False)
    """Parameters that the agent's metadata marks as secret (log format 2)."""
    ignores_target: bool = field(default=False, compare=False)
    """A fence agent whose metadata has no way to select a target (log format 4)."""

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

    def spec_of(self, name: str, interval: float) -> OperationSpec | None:
        """Return the entry with this name and interval, even if disabled (HIS-60)."""
        wanted = (name, round(interval * 1000))
        return next(
            (
                e
                for e in self.operations
                if (e.name, round(e.interval * 1000)) == wanted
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
    """Several instances of a primitive or group, normally one per node.

    `maximum` None means the number of nodes. The field defaults are Pacemaker's;
    clusterd's own default (interleave) is applied when the YAML is read.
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
    """Instances that must be running before dependent resources may start."""
    globally_unique: bool | None = None
    """Instances are distinct; None: true if a node may run several."""
    promotable: bool = False
    promoted_maximum: int | None = None
    promoted_maximum_per_node: int | None = None
    params: Mapping[str, str] = field(default_factory=dict)
    """Parameters for every instance that does not set its own."""
    rules: tuple[Ruled, ...] = ()
    copies: tuple[Primitive, ...] = ()
    """Named instances, each with its own name, address or directory.

    If there are any, `child` is only their template and does not run.
    """
    synchronous_replicas: int | None = None
    """The number of replicas that acknowledge each commit (log format 4)."""
    rejoin_command: str | None = None
    """With the next two: how an instance is made a replica again (log format 4)."""
    rejoin_if: str | None = None
    rejoin_timeout: float | None = None
    needs_lease: bool = False
    """Its instances would diverge in a partition, so they stop without quorum like an
    exclusive resource; see `api.leased_clones` (log format 7)."""

    @property
    def lacks_named_instances(self) -> bool:
        """Whether it is configured as globally unique, but has anonymous instances."""
        is_unique = self.globally_unique
        if is_unique is None:
            is_unique = self.maximum_per_node > 1
        return is_unique and not self.copies and self.maximum != 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Bundle:
    """Replicas of a container, each with an instance of `child` inside.

    Counts that are None take Pacemaker's defaults (INP-70).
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


def map_primitives(
    resource: Resource, change: Callable[[Primitive], Primitive]
) -> Resource:
    """Return the resource with `change` applied to each primitive inside it."""
    match resource:
        case Primitive():
            return change(resource)
        case Group(members=members):
            return replace(resource, members=tuple(map(change, members)))
        case Clone(child=child, copies=copies):
            inner = map_primitives(child, change)
            assert isinstance(inner, Primitive | Group), (
                "mapping preserves the resource type"
            )
            return replace(resource, child=inner, copies=tuple(map(change, copies)))
        case Bundle(child=child):
            return replace(resource, child=child and change(child))


def names_within(resource: Resource) -> frozenset[ResourceName]:
    """Return the resource's name and those of everything inside it."""
    names = {resource.name, *(each.name for each in primitives_of(resource))}
    if isinstance(resource, Clone):
        names |= names_within(resource.child)
    return frozenset(names)


def is_fence_device(resource: Resource) -> bool:
    """Tell whether a resource is a fence device, or a clone or group of them."""
    parts = list(primitives_of(resource))
    return bool(parts) and all(each.agent.is_fence for each in parts)
